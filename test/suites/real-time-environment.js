import Environment from './environment.js'
import { forSlowTests } from './slow-environment.js'

export default forSlowTests(Environment)
