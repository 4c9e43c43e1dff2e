import { createServer } from 'node:http'
import { reportStart } from './report-start.js'

createServer().listen(0, '127.0.0.1', reportStart)
