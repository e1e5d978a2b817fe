/**
 * Makes Argon2 cheaper in unit tests, which verify hundreds of passphrases at half a second of CPU time each. This
 * version uses a sixteenth of the memory and one pass. `trust/trust.test.ts` checks the real function against another
 * implementation.
 */
import crypto from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';

const { argon2 } = crypto;
const memoryMax = 4 << 10;

if (typeof argon2 === 'function' && argon2.name === 'argon2') {
  crypto.argon2 = function lightArgon2(algorithm, parameters, done) {
    const { memory, passes } = parameters;
    const isPassphraseHash = memory > memoryMax;
    const light = isPassphraseHash ? { memory: memoryMax, passes: 1 } : { memory, passes };
    argon2(algorithm, { ...parameters, ...light }, done);
  };
  syncBuiltinESMExports();
}
