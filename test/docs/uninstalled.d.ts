// Modules that the docs import but `npm ci` doesn't install. Code that uses them isn't type-checked.
declare module 'next/dist/server/lib/cache-handlers/default.js'
declare module 'node:sqlite'
