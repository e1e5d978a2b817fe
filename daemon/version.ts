/** The version of this release. A test checks that it matches `package.json`. */
export const version = '0.1.0';
