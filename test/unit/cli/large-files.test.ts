import { mkdtempSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';
import { runCli } from '../../../daemon/cli/run.ts';
import { fakeClient } from './fake-client.ts';
import { fakeTerminal } from './terminal.ts';

test.each(['promote -f', 'apply -f', 'login --passphrase-file'])(
  '`%s` refuses a file of 200 MB before it is sent',
  async (command) => {
    const dir = mkdtempSync(`${tmpdir()}/large-`);
    onTestFinished(() => rmSync(dir, { recursive: true }));
    writeFileSync(`${dir}/file`, '');
    truncateSync(`${dir}/file`, 200e6);
    const terminal = fakeTerminal({});
    await runCli([...command.split(' '), `${dir}/file`], terminal, () => fakeClient({}));
    expect(terminal.stderr()).toMatch(/FILE_INVALID.*larger than \d+ MiB/s);
  },
);
