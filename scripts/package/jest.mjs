// Runs the tests of the guides under Jest, with the default presets of jest-preset-angular and ts-jest.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { blockWith, read } from '../../test/docs/support.ts'
import { install } from '../../test/support/install.ts'
import { nodeOf } from '../../test/support/node-versions.ts'
import { createProject, manifest, npmInstall, run, step } from './steps.mjs'

const angularPage = 'docs/guides/browsers.md'
const nestPage = 'docs/guides/nestjs.md'
const testingPage = 'docs/guides/testing.md'

/** A page shows only the imports and the body of a test. */
const asTest = (code) => {
  const imports = code.match(/^import .*\n/gm).join('')
  return `${imports}test('the test of the page', async () => {${code.replace(/^import .*\n/gm, '')}})\n`
}

const compilerOptions = {
  module: 'commonjs',
  target: 'es2022',
  types: ['jest', 'node'],
  strict: true,
  skipLibCheck: true,
  esModuleInterop: true,
  experimentalDecorators: true,
}

const files = {
  'tsconfig.json': JSON.stringify({
    compilerOptions: { ...compilerOptions, emitDecoratorMetadata: true },
    include: ['server.*'],
  }),
  'tsconfig.spec.json': JSON.stringify({
    compilerOptions: { ...compilerOptions, module: 'es2022', moduleResolution: 'bundler' },
    include: ['page.*'],
  }),
  'leases.ts': blockWith('docs/guides/streams.md', '// leases.mts'),
  'page.spec.ts': `
import { setupZonelessTestEnv } from 'jest-preset-angular/setup-env/zoneless'
import { clusterFeed } from 'grapevine-rx'
import { provideGossip } from 'grapevine-rx/angular'
setupZonelessTestEnv()
${blockWith(angularPage, 'class Fleet').replace('leases.mjs', 'leases')}
${asTest(blockWith(angularPage, 'TestBed'))}`,
  'server.memory.spec.ts': `
import { Injectable } from '@nestjs/common'
import { GossipService } from 'grapevine-rx/nestjs'
${blockWith(nestPage, 'class MemoryService')}
${asTest(blockWith(nestPage, 'createTestingModule'))}`,
  'server.replicas.spec.ts': asTest(blockWith(nestPage, 'startReplica')),
  'prices.mjs': blockWith(testingPage, '// prices.mjs'),
  'prices.test.mjs': blockWith(testingPage, '// prices.test.mjs'),
  'server.marbles.spec.ts': read('examples/testing/protocol.test.ts'),
  'server.handover.spec.cjs': read('test/integrations/nestjs/handover.spec.cjs'),
}

export async function checkJest(tarball) {
  const cwd = createProject('jest')
  const runJest = (preset, prefix, node = process.execPath, nodeFlags = []) => {
    const flags = [`--preset=${preset}`, `--testMatch=**/${prefix}.*`, '--runInBand', '--testTimeout=60000', '--json']
    const report = run(node, [...nodeFlags, 'node_modules/jest/bin/jest.js', ...flags], { cwd })
    return `${JSON.parse(report).numPassedTests} passed`
  }

  await step('install beside Jest, Angular and NestJS', () => {
    install('jest', cwd)
    npmInstall(cwd, '--ignore-scripts', tarball)
    for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text)
  })
  await step('the command of the testing guide', () => {
    const [, ...args] = blockWith(testingPage, 'jest.js').trim().split(' ')
    const report = run(process.execPath, [...args, 'prices.test', '--json'], { cwd })
    return `${JSON.parse(report).numPassedTests} passed`
  })
  await step('an Angular service under jest-preset-angular', () => runJest('jest-preset-angular', 'page'))
  await step('marbles and NestJS 11 under Jest', () => runJest('ts-jest', 'server'))
  await step('marbles and NestJS 12 under Jest', () => {
    const version = manifest.devDependencies['@nestjs/core']
    npmInstall(
      cwd,
      '--ignore-scripts',
      '--legacy-peer-deps',
      ...['common', 'core', 'testing'].map((name) => `@nestjs/${name}@${version}`),
    )
    // NestJS 12 has only ES modules, which Jest can require only on a recent Node.
    return runJest('ts-jest', 'server', nodeOf(26), ['--experimental-vm-modules'])
  })
}
