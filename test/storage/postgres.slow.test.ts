import { type StoreWrite, NotSavedError, postgresStore } from 'grapevine-rx/storage'
import { checkStore } from 'grapevine-rx/testing'
import pg from 'pg'
import { usePostgres } from '../support/postgres.js'

const { connectionString, admin } = usePostgres()
// With this setting, the server would round a version that is read as a float.
const pool = new pg.Pool({ connectionString, options: '-c extra_float_digits=0' })
const store = postgresStore(pool)

afterAll(() => pool.end())

const write = (id: string, expectedVersion = 0, state = '1'): StoreWrite => ({
  id,
  expectedVersion,
  version: expectedVersion + 1,
  state,
  dueMs: null,
  eventKind: null,
  eventDueMs: null,
  meta: '{}',
})

test('several connections create the table at once, and a later call keeps its rows', async () => {
  await Promise.all(Array.from({ length: 8 }, () => store.setUp()))
  await store.save('kept', [write('a')])
  await store.setUp()
  expect(await store.list('kept', '', 10)).toEqual(['a'])
})

test('the store keeps the rules of a store', () => expect(checkStore(store)).resolves.toBe(undefined))

test('a manual UPDATE raises the version, so a save from a cache cannot undo it', async () => {
  await store.save('manual', [write('a')])
  await admin.query(`UPDATE grapevine.rows SET state = '7' WHERE type = 'manual'`)
  expect(await store.save('manual', [write('a', 1)])).toEqual([])
  expect(await store.load('manual', ['a'])).toMatchObject([{ version: 2, state: '7' }])
})

test('an open transaction blocks no other row, and an insert soon stops waiting for it', async () => {
  await store.save('locked', [write('a'), write('b')])
  await admin.query(`BEGIN; UPDATE grapevine.rows SET state = '7' WHERE type = 'locked' AND id = 'a'`)
  expect(await store.save('locked', [write('a', 1), write('b', 1)])).toEqual(['b'])
  expect(await store.save('locked', [write('a', 1)])).toEqual([])
  await expect(store.save('locked', [write('a')])).rejects.toThrow(NotSavedError)
  await admin.query('ROLLBACK')
})

test('a save with a rejected row says that it has written nothing', async () => {
  await admin.query(`ALTER TABLE grapevine.rows ADD CHECK (state::text <> '13')`)
  await store.save('rejected', [write('a')])
  await expect(store.save('rejected', [write('b'), write('a', 1, '13')])).rejects.toThrow(NotSavedError)
  expect(await store.load('rejected', ['a', 'b'])).toMatchObject([{ id: 'a', version: 1 }])
})

test('a save that cannot connect says that it has written nothing', async () => {
  const unreachable = postgresStore(new pg.Pool({ host: '/no/such/folder' }))
  await expect(unreachable.save('down', [write('a')])).rejects.toThrow(NotSavedError)
})

test('a single client is refused, because it may be in a transaction', () => {
  expect(() => postgresStore(admin)).toThrow('must be a Pool')
})

test('a save whose connection ends leaves its outcome open', async () => {
  await admin.query(`
    CREATE FUNCTION quit() RETURNS trigger LANGUAGE plpgsql
      AS 'BEGIN PERFORM pg_terminate_backend(pg_backend_pid()), pg_sleep(10); RETURN NEW; END';
    CREATE TRIGGER quit BEFORE INSERT ON grapevine.rows FOR EACH ROW WHEN (NEW.type = 'cut') EXECUTE FUNCTION quit()`)
  await expect(store.save('cut', [write('a')])).rejects.toMatchObject({ code: '57P01' })
})
