// Everything that logins.slow.test.ts needs from Angular. The test bundles this file, since Angular is ESM-only.
import '@angular/compiler'

export * as ng from '@angular/core'
export { toObservable } from '@angular/core/rxjs-interop'
export { createApplication } from '@angular/platform-browser'
export { injectCluster, injectSharedMap, provideGossip } from 'grapevine-rx/angular'
