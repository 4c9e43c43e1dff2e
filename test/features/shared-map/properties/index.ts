export { deletedStaysDeleted } from './deletions.js'
export { confirmedStaysInFile } from './one-file.js'
export { renewedDoesNotExpire } from './renewals.js'
