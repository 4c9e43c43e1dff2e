import { bootstrapApplication } from '@angular/platform-browser'
import { appConfig } from '../../page/src/app/app.config.js'
import { App } from '../../page/src/app/app.js'
import { Controls } from './controls.js'

void bootstrapApplication(App, appConfig).then((app) => app.bootstrap(Controls))
