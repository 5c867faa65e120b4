/** The version of this package, as in its `package.json`. */
export const GREENROOM_VERSION = '0.9.0'
