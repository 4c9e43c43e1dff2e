// One run in its own process, so that the heap and compiled code of other runs cannot affect it.
import { busyWriter } from './busy-writer.js'
import { measure } from './measure.js'
import type { Order, Report, Scenes } from './measures.js'

type Scene = keyof Scenes
type Progress = (text: string) => void

const scenes: {
  readonly [S in Scene]: (plan: Scenes[S]['plan'], progress: Progress) => Promise<Scenes[S]['measures']>
} = { cluster: measure, busyWriter }

const tell = <S extends Scene>(report: Report<S>): void => void process.send?.(report)

process.on('message', <S extends Scene>({ scene, plan }: Order<S>) => {
  scenes[scene](plan, (text) => tell({ kind: 'progress', text })).then(
    (measures) => {
      tell<S>({ kind: 'done', measures })
      process.disconnect()
    },
    (cause: unknown) => {
      console.error(cause)
      process.exit(1)
    },
  )
})
// The parent has the result or has exited. The nodes need not leave gracefully.
process.on('disconnect', () => process.exit(0))
