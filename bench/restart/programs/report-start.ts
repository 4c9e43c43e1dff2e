import { connect } from 'node:net'

/** Tells the benchmark how long this process took to start. The connection stays open until the process exits. */
export const reportStart = (): void => {
  connect(Number(process.env.REPORT_PORT), '127.0.0.1').unref().write(String(performance.now()))
}
