// Exports `rxjs/testing` from the same build that tests get as `rxjs`, because a TestScheduler only controls the
// schedulers in its own build.
module.exports = require('rxjs').testing
