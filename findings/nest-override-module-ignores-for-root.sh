#!/usr/bin/env bash
# Nest's overrideModule silently ignores a module that was imported with `forRoot`.
#
# Expected: overrideModule(Database) replaces Database however it was imported, or throws. Nest's testing guide offers
#   the method for replacing a module, and most modules that are worth replacing are configured with `forRoot`.
# Observed: the real module's providers are created. The override only applies if it's given the very object that
#   `forRoot` returned.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{ "private": true, "type": "module" }' > package.json
npm install --silent --no-audit --no-fund @nestjs/common@12.8.0 @nestjs/core@12.8.0 @nestjs/testing@12.8.0 reflect-metadata@0.2.2 rxjs@7.8.2
cat > override.js <<'JS'
import 'reflect-metadata'
import { Module } from '@nestjs/common'
import { Test } from '@nestjs/testing'

class Database {
  static forRoot() {
    return { module: Database }
  }
}
class FakeDatabase {}
Module({ providers: [{ provide: 'database', useValue: 'real' }] })(Database)
Module({ providers: [{ provide: 'database', useValue: 'fake' }] })(FakeDatabase)

const databaseWith = async (imported, overridden) => {
  const builder = Test.createTestingModule({ imports: [imported] }).overrideModule(overridden).useModule(FakeDatabase)
  return (await builder.compile()).get('database')
}
const dynamic = Database.forRoot()
const plain = await databaseWith(Database, Database)
const byClass = await databaseWith(dynamic, Database)
const byObject = await databaseWith(dynamic, dynamic)
console.log(`imported as a class, overridden by its class: ${plain}`)
console.log(`imported with forRoot, overridden by its class: ${byClass}`)
console.log(`imported with forRoot, overridden by the same object: ${byObject}`)
process.exitCode = plain === 'fake' && byClass === 'real' && byObject === 'fake' ? 0 : 1
JS
node --version
npm ls --depth 0
node override.js
