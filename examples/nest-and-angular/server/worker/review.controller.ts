import { Controller } from '@nestjs/common'
import { MessagePattern } from '@nestjs/microservices'
import { InjectSharedMap } from 'grapevine-rx/nestjs'
import type { SharedMap } from 'grapevine-rx/shared-map'
import { setTimeout } from 'node:timers/promises'
import type { Flags } from '../contract.js'

@Controller()
export class ReviewController {
  constructor(@InjectSharedMap('flags') private readonly flags: SharedMap<Flags>) {}

  /** The web processes call this for each chat message. */
  @MessagePattern('review')
  async review(text: string) {
    await setTimeout(50) // simulates a slow check, such as a spam filter
    return this.flags.get('emoji') ? text.replaceAll(':)', '🙂') : text
  }
}
