import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';

const report = `import net from 'node:net';
process.on('exit', () => console.log(net.getDefaultAutoSelectFamilyAttemptTimeout()));`;

test.each(['daemon/main.ts', 'daemon/cli/main.ts'])(
  '%s waits 2 s for each address of a server',
  (file) => {
    const args = [`--import=data:text/javascript,${encodeURIComponent(report)}`, file, '--version'];
    const cwd = `${import.meta.dirname}/../..`;
    expect(execFileSync(process.execPath, args, { cwd, encoding: 'utf8' })).toMatch(/\n2000\n$/);
  },
);
