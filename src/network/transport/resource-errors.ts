/** The errors of a process that has run out of a resource. */
const codes: ReadonlySet<string | undefined> = new Set(['EMFILE', 'ENFILE', 'ENOBUFS', 'ENOMEM', 'EADDRNOTAVAIL'])

/** Whether this process lacks a file descriptor, a port or a buffer. Such an error must not count as a failed probe of the peer. */
export const isOutOfResources = ({ code }: NodeJS.ErrnoException): boolean => codes.has(code)
