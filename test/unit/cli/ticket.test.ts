import { expect, test } from 'vitest';
import { renderJoinCommand } from '../../../bootstrap/install/join-script.ts';
import { parseTicket } from '../../../daemon/cli/handlers/join.ts';

const caPem = `-----BEGIN CERTIFICATE-----\n${'QUJD'.repeat(16)}\nREVG\n-----END CERTIFICATE-----\n`;
const code = 'y0sq-sgc3-5tks-mz6p-h3my-259j-1yw6-vnye';
const peers = ['10.0.0.1:8443', '[fd00::2]:8443'];

test('join accepts a bare code, the JSON from `invite`, or the printed join command', () => {
  expect(parseTicket(`${code}\n`)).toEqual({ code });
  expect(parseTicket(JSON.stringify({ code, peers, caPem, id: 'x' }))).toEqual({
    code,
    peers,
    caPem,
  });
  const line = renderJoinCommand({ caPem, clusterName: 'c', peers, code });
  expect(parseTicket(line)).toEqual({ code, peers, caPem });
});

test('treats any other text as a code', () => {
  expect(parseTicket('{broken')).toEqual({ code: '{broken' });
  expect(parseTicket('')).toEqual({ code: '' });
});
