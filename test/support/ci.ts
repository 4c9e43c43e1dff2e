/** Whether the tests also run with older versions of frameworks, as they do each night and before a release. */
export const testsAllVersions = process.env['ALL_VERSIONS'] === 'true'

/** Whether `.ci/run` has just built the package. Otherwise, a test that needs `dist` builds it. */
export const isPackageBuilt = process.env['PACKAGE_IS_BUILT'] === 'true'
