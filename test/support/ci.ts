/** Whether to test against older framework versions too, as we do nightly and before a release. */
export const testsAllVersions = process.env['ALL_VERSIONS'] === 'true'

/** Whether `.ci/run oldest` has replaced our packages with the oldest versions that we support. */
export const usesOldestVersions = process.env['OLDEST_VERSIONS'] === 'true'

/** Whether `.ci/run` has just built the package. If not, tests that need `dist` build it themselves. */
export const isPackageBuilt = process.env['PACKAGE_IS_BUILT'] === 'true'
