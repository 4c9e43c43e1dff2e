import { generate, type GenerateResult } from 'selfsigned'
import type { TlsCredentials } from '../../../../src/gossip/index.js'

const dayMs = 86_400_000

/** Creates a certificate authority for tests. Pass `root` to create an intermediate one. */
export const makeAuthority = async (root?: { readonly key: string; readonly cert: string }) => {
  const common = { keyType: 'ec', algorithm: 'sha256' } as const
  const authority: GenerateResult = await generate(
    [{ name: 'commonName', value: root ? 'test intermediate' : 'test authority' }],
    {
      ...common,
      ...(root && { ca: root }),
      extensions: [
        { name: 'basicConstraints', cA: true, critical: true },
        { name: 'keyUsage', keyCertSign: true, critical: true },
      ],
    },
  )
  return {
    key: authority.private,
    cert: authority.cert,
    /**
     * Issues a certificate for a DNS name, valid from a day ago until a day from now. `movedByDays` shifts that window.
     */
    issue: async (name: string, movedByDays = 0): Promise<TlsCredentials> => {
      const issued = await generate([{ name: 'commonName', value: 'node' }], {
        ...common,
        ca: { key: authority.private, cert: authority.cert },
        notBeforeDate: new Date(Date.now() + (movedByDays - 1) * dayMs),
        notAfterDate: new Date(Date.now() + (movedByDays + 1) * dayMs),
        extensions: [
          { name: 'basicConstraints', cA: false },
          { name: 'extKeyUsage', serverAuth: true, clientAuth: true },
          { name: 'subjectAltName', altNames: [{ type: 2, value: name }] },
        ],
      })
      return { ca: authority.cert, cert: issued.cert, key: issued.private }
    },
  }
}
