/** One metric of a node, before it has the form of Prometheus or OpenTelemetry. */
export interface Metric {
  /** In the style of OpenTelemetry, for example `grapevine.message.size`. */
  readonly name: string
  readonly description: string
  /** A `counter` only rises while the process runs. */
  readonly kind: 'counter' | 'gauge'
  /** `s` for seconds, `By` for bytes. Counts have none. */
  readonly unit?: 's' | 'By'
  /** The name of its attribute (in Prometheus: label). Each metric has at most one. */
  readonly attribute?: string
  /** The current values. */
  readonly read: () => readonly Sample[]
}

export interface Sample {
  readonly value: number
  /** The value of the attribute. */
  readonly of?: string
}

/** The name in Prometheus, as the exporters of OpenTelemetry write it: with the unit, and with `_total` for a counter. */
export const prometheusName = ({ name, unit, kind }: Pick<Metric, 'name' | 'unit' | 'kind'>): string =>
  [
    name.replaceAll('.', '_'),
    ...(unit === undefined ? [] : [unitNames[unit]]),
    ...(kind === 'counter' ? ['total'] : []),
  ].join('_')

const unitNames = { s: 'seconds', By: 'bytes' } as const
