// Checks everything that names an oldest version against the table in src/lib/oldest-versions.ts.
import { checkPlatform } from '../../src/lib/check-platform.js'
import { type Dependency, isTooOld, oldestVersions } from '../../src/lib/oldest-versions.js'
import { foldersIn, pages, read } from '../docs/support.js'
import { oldestBuilds, oldestRelease } from '../support/oldest-versions.js'

const programs: Dependency[] = ['Node', 'PostgreSQL']
const packages = (Object.keys(oldestVersions) as Dependency[]).filter((name) => !programs.includes(name))
const caches: Dependency[] = ['bentocache', 'cache-manager', 'cacheable']

const lockedIn = (project: string, name: string): string | undefined => {
  const lock = JSON.parse(read(`${project}/package-lock.json`)) as { packages: Record<string, { version: string }> }
  return lock.packages[`node_modules/${name}`]?.version
}

test('package.json has the oldest Node and RxJS, and no peer dependency that the table lacks', () => {
  const { engines, peerDependencies } = JSON.parse(read('package.json')) as Record<string, Record<string, string>>
  expect(engines).toEqual({ node: `>=${oldestVersions.Node}` })
  expect(peerDependencies!['rxjs']).toBe(`^${oldestRelease('rxjs')}`)
  expect(packages).toEqual(expect.arrayContaining(Object.keys(peerDependencies!)))
})

// The test of Next.js installs its own packages, and takes the version from the table.
test.each(packages.filter((name) => name !== 'next'))('the oldest project locks the oldest %s', (name) =>
  expect(lockedIn('test/support/projects/oldest', name)).toBe(oldestRelease(name)),
)

test('the browser test has a project with the oldest Angular', () =>
  expect(lockedIn(`test/support/projects/angular-${oldestVersions['@angular/core']}`, '@angular/core')).toBe(
    oldestRelease('@angular/core'),
  ))

test.each(foldersIn('test/support/projects'))('%s locks no unsupported version', (project) => {
  const lock = JSON.parse(read(`${project}/package-lock.json`)) as { packages: Record<string, { version: string }> }
  const isUnsupported = (name: Dependency): boolean =>
    isTooOld(name, lock.packages[`node_modules/${name}`]?.version ?? oldestVersions[name])
  expect(packages.filter(isUnsupported)).toEqual([])
})

test('CI runs the oldest Node and PostgreSQL', () => {
  expect(read('.github/workflows/ci.yml')).toContain(`node-version: ${oldestRelease('Node')},`)
  for (const name of ['Node', 'PostgreSQL'] as const) expect(oldestBuilds[name]).toMatch(`${oldestVersions[name]}.`)
})

test('the platforms page lists the oldest version of each package', () => {
  const rows = read('docs/reference/platforms.md').matchAll(/^\|[^|]+\| (`[^|]+)\| ([\d.]+) +\| [\d.]+ +\|$/gm)
  const listed = [...rows].flatMap(([, names, version]) => names!.match(/[^`, ]+/g)!.map((name) => [name, version]))
  const expected = packages.filter((name) => !caches.includes(name)).map((name) => [name, oldestVersions[name]])
  expect(Object.fromEntries(listed)).toEqual(Object.fromEntries(expected))
})

test.each(caches)('the docs name the oldest %s', (name) =>
  expect(pages.flatMap((page) => read(page).match(new RegExp(`(?<=^\\| ${name} )[\\d.]+`, 'gm')) ?? [])).toEqual([
    oldestVersions[name],
  ]),
)

test('each "X or later" in the docs names the oldest version', () => {
  const products: Record<string, Dependency[]> = {
    ...Object.fromEntries(packages.map((name) => [name, [name]])),
    Angular: ['@angular/core'],
    NestJS: ['@nestjs/core', '@nestjs/microservices'],
    'Next.js': ['next'],
    Node: ['Node'],
    PostgreSQL: ['PostgreSQL'],
    RxJS: ['rxjs'],
    'Socket.IO': ['socket.io'],
  }
  const claims = pages
    .filter((page) => page !== 'CHANGELOG.md')
    .flatMap((page) =>
      [...read(page).matchAll(/([\w@/.-]+)`? (\d[\d.]*) or later/g)].map(([, name, version]) => ({
        page,
        name,
        version,
      })),
    )
  const wrong = claims.filter(({ name, version }) => products[name!]?.every((one) => oldestVersions[one] !== version))
  expect(claims.map(({ name }) => name)).toEqual(expect.arrayContaining(['Node', 'PostgreSQL', 'Socket.IO']))
  expect(wrong).toEqual([])
})

test.each(['20.19.0', '22.12.0', '24.15.0', '25.9.0'])('checkPlatform refuses Node %s', (version) =>
  expect(() => checkPlatform({ node: version })).toThrow(`needs Node 26 or later, not ${version}`),
)

test.each([{ bun: '1.2.0' }, { deno: '2.2.0' }])('checkPlatform accepts %j, which claims to be Node 22.6', (runtime) =>
  expect(() => checkPlatform({ node: '22.6.0', ...runtime })).not.toThrow(),
)

test.each(['26.0.0', '26.15.1', '27.0.0-nightly'])('checkPlatform accepts Node %s', (version) =>
  expect(() => checkPlatform({ node: version })).not.toThrow(),
)
