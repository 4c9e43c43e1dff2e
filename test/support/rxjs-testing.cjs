// `rxjs/testing` from the build that the tests use as `rxjs`. A TestScheduler controls only the schedulers of its own build.
module.exports = require('rxjs').testing
