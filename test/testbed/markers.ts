/** Creates a distinct value for each secret input, and finds those values in any usual encoding. */
import { hash, randomBytes } from 'node:crypto';

/** Who may see a value according to the manual. Each may see what the earlier ones may. Admins count as root. */
const audiences = ['viewers', 'operators', 'root', 'nobody'] as const;
export type Audience = (typeof audiences)[number];

/** Returns the part of a value's base64 that does not depend on its neighbors, at each of the three alignments. */
function base64Parts(bytes: Buffer, encoding: 'base64' | 'base64url'): string[] {
  return [0, 1, 2].map((start) => bytes.subarray(start).toString(encoding).slice(0, -4));
}

function encodingsOf(value: string): Record<string, readonly (string | Buffer)[]> {
  const bytes = Buffer.from(value);
  const digests = [value, `${value}\n`, JSON.stringify(value)].map((text) =>
    hash('sha256', text, 'buffer'),
  );
  return {
    plain: [value],
    'URL-encoded': [encodeURIComponent(value)],
    base64: [...base64Parts(bytes, 'base64'), ...base64Parts(bytes, 'base64url')],
    hex: [bytes.toString('hex'), bytes.toString('hex').toUpperCase()],
    // Hashes are often abbreviated.
    'SHA-256': digests.flatMap((digest) => [
      digest,
      digest.toString('hex', 0, 6),
      digest.toString('base64', 0, 9),
      digest.toString('base64url', 0, 9),
    ]),
  };
}

export class Markers {
  readonly #all: {
    input: string;
    audience: Audience;
    encodings: ReturnType<typeof encodingsOf>;
  }[] = [];

  /** Returns a new value. It is short, because long values are often cut, and it changes when it is URL-encoded. */
  create(input: string, audience: Audience = 'nobody'): string {
    return this.add(
      input,
      `M${randomBytes(5).toString('hex')}+${randomBytes(5).toString('hex')}`,
      audience,
    );
  }

  /** Adds a value that something else has generated. */
  add(input: string, value: string, audience: Audience = 'nobody'): string {
    if (value.length < 16) throw new Error(`${input} is too short to search for: ${value}`);
    this.#all.push({ input, audience, encodings: encodingsOf(value) });
    return value;
  }

  /** Describes each value in the data that `reader` must not see. */
  leaksIn(data: string | Buffer, reader: Audience): string[] {
    const bytes = Buffer.from(data);
    return this.#all.flatMap(({ input, audience, encodings }) => {
      if (audiences.indexOf(reader) >= audiences.indexOf(audience)) return [];
      for (const [encoding, forms] of Object.entries(encodings)) {
        const at = Math.max(...forms.map((form) => bytes.indexOf(form)));
        if (at < 0) continue;
        const before = bytes.toString('latin1', Math.max(0, at - 80), at).replaceAll(/[^ -~]/g, '');
        return `${input} (${encoding}) after ${before}`;
      }
      return [];
    });
  }
}
