// Modules that the pages import, but `npm ci` does not install. The compiler does not check their use.
declare module 'next/dist/server/lib/cache-handlers/default.js'
declare module 'node:sqlite'
