/**
 * The version of this release. A build replaces this module, and appends its commit, as in `1.2.3+4f5e6d7`. A test
 * checks that the version matches `package.json`.
 */
export const version = '0.4.0';
