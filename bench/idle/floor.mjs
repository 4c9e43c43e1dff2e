// A baseline process without this library: just RxJS, a timer and a connection that echoes one message per second.
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { interval } from 'rxjs'

const server = createServer((socket) => socket.pipe(socket)).listen(0, '127.0.0.1')
await once(server, 'listening')
const socket = connect(server.address().port, '127.0.0.1').resume()
interval(1000).subscribe(() => socket.write('x'.repeat(250)))
