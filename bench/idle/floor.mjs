// A process without this library: RxJS, and four timers per second.
import { interval } from 'rxjs'

interval(250).subscribe()
