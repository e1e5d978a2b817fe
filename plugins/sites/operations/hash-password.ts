/** `trellis site hash-password`: creates an entry for a site's `basicAuth`. Nothing is stored. */
import { randomBytes } from 'node:crypto';
import { z } from 'zod';
import { handle } from '../../../daemon/sdk/operations.ts';
import commands from '../commands.ts';

/** The bcrypt cost is low because haproxy computes the hash for every request. This value takes about 4 ms. */
const costFactor = 6;
/** bcrypt ignores everything after the first 72 bytes of a password. */
const passwordBytesMax = 72;

export const hashPasswordOperation = handle(commands['site hash-password'], {
  params: {
    password: z
      .string()
      .regex(/^\P{Cc}+$/u, 'must be one line of text')
      .refine(
        (text) => Buffer.byteLength(text) <= passwordBytesMax,
        `must be at most ${passwordBytesMax} bytes long`,
      ),
  },
  run: async (_context, { user, password }) => ({
    entry: `${user}:${await hashPassword(password)}`,
  }),
});

export async function hashPassword(password: string): Promise<string> {
  const { bcrypt } = await import('hash-wasm');
  return await bcrypt({ password, salt: randomBytes(16), costFactor });
}
