/** Hashes, signatures, tokens and their text forms. */
export { systemCrypto } from '../base/crypto.ts';
export { base32 } from '../trust/base32.ts';
export { codeBytes, provenKeyOf, writeCode } from '../trust/codes.ts';
export { base64, fromBase64, hashToken, randomToken } from '../trust/text-forms.ts';
