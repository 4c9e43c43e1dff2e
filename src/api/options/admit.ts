/** The sender of a message, for the option `admit`. */
export interface Applicant {
  /** The name that the sender gives itself. A certificate proves it; keys prove only that the sender has them. */
  readonly name: string
  /** The IP address from which the message came. */
  readonly address: string
  /** For whom the sender's certificate was issued; empty without certificates. */
  readonly names: readonly string[]
}

/** Whether to accept the message. */
export type Admit = (sender: Applicant) => boolean
