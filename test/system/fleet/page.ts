// The drill's browser client. It watches the leases from Angular and logs its reports to the console.
import '@angular/compiler'
import { provideZonelessChangeDetection, runInInjectionContext } from '@angular/core'
import { createApplication } from '@angular/platform-browser'
import { injectCluster, provideGossip } from 'grapevine-rx/angular'
import type { Values } from '../../../examples/fleet/server/src/schema.js'
import { reports$ } from './reports.js'

const providers = [provideZonelessChangeDetection(), provideGossip({ url: '/feed' })]
const { injector } = await createApplication({ providers })
// eslint-disable-next-line @typescript-eslint/no-unsafe-class-instance-assignment -- Angular's injectors only implement that class
const cluster = runInInjectionContext(injector, () => injectCluster<Values>())
reports$(cluster).subscribe((report) => console.log(`page ${report}`))
