/** Sends mail with curl to a real SMTP server, which parses it with Python's mail library. */
import { execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { createInterface } from 'node:readline';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { sendMail } from '../../../plugins/notifications/delivery/mail.ts';
import { messageWith } from '../../unit/notifications/samples.ts';

const program = `
import asyncio, email, email.policy, json, ssl
from aiosmtpd.smtp import SMTP, AuthResult
class Handler:
    async def handle_RCPT(self, server, session, envelope, address, options):
        if address.startswith('nobody'): return '550 unknown user'
        envelope.rcpt_tos.append(address)
        return '250 OK'
    async def handle_DATA(self, server, session, envelope):
        mail = email.message_from_bytes(envelope.content, policy=email.policy.strict)
        print(json.dumps({'to': envelope.rcpt_tos, 'subject': mail['subject'], 'bcc': mail['bcc'], 'body': mail.get_content()}), flush=True)
        return '250 OK'
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain('cert.pem', 'key.pem')
check = lambda *all: AuthResult(success=tuple(all[-1]) == (b'ops@a.test', b'p"/ #\\\\'), handled=False)
async def port(ssl=None, **options):
    smtp = lambda: SMTP(Handler(), hostname='mail.test', authenticator=check, **options)
    return (await asyncio.get_running_loop().create_server(smtp, '127.0.0.1', 0, ssl=ssl)).sockets[0].getsockname()[1]
async def main():
    print(json.dumps({'plain': await port(), 'starttls': await port(tls_context=tls, auth_required=True),
        'tls': await port(tls, auth_required=True, auth_require_tls=False)}), flush=True)
    await asyncio.Future()
asyncio.run(main())`;

const dir = mkdtempSync(`${tmpdir()}/trellis-mail-`);
const login = `ops%40a.test:${encodeURIComponent('p"/ #\\')}@`;
const to = ['ops@a.test', "o'neil+x@b.test"];
const text = 'Größe 😀\r\nBcc: x@c.test\r\n.\r\n';
const trusted = process.env['CURL_CA_BUNDLE'];
let server: ChildProcess;
let next: () => Promise<Record<string, unknown>>;
let ports: Record<string, unknown>;

beforeAll(async () => {
  const request =
    'req -x509 -newkey rsa:2048 -nodes -subj /CN=mail -addext subjectAltName=IP:127.0.0.1 -keyout key.pem -out cert.pem';
  execFileSync('openssl', request.split(' '), { cwd: dir, stdio: 'ignore' });
  process.env['CURL_CA_BUNDLE'] = `${dir}/cert.pem`;
  server = spawn('/usr/bin/python3', ['-c', program], {
    cwd: dir,
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  const lines = createInterface(server.stdout!)[Symbol.asyncIterator]();
  next = async () => JSON.parse((await lines.next()).value!);
  ports = await next();
});

afterAll(() => {
  server?.kill();
  if (trusted === undefined) delete process.env['CURL_CA_BUNDLE'];
  else process.env['CURL_CA_BUNDLE'] = trusted;
  rmSync(dir, { recursive: true });
});

const send = (url: string, port: string, recipients = to) =>
  sendMail(new URL(`${url}:${String(ports[port])}`), { to: recipients }, messageWith(text), dir);

test.each([
  ['plain', 'smtp://127.0.0.1'],
  ['starttls', `smtp://${login}127.0.0.1`],
  ['tls', `smtps://${login}127.0.0.1`],
])('mail arrives over %s, and its text adds no header', async (port, url) => {
  expect(await send(url, port)).toBeNull();
  expect(await next()).toEqual({
    to,
    bcc: null,
    subject: expect.stringMatching(/^\[shop\/prod\] s0: Größe 😀.*Bcc: x@c.test/),
    body: expect.stringMatching(/Größe 😀.*Sent by h1/s),
  });
});

test.each([
  ['does not offer STARTTLS', `smtp://${login}127.0.0.1`, 'plain', to],
  ['rejected the user name or password', 'smtp://a:b@127.0.0.1', 'starttls', to],
  ['certificate is not trusted', `smtps://${login}localhost`, 'tls', to],
  ['ports 25 and 587 need smtp://', 'smtps://127.0.0.1', 'starttls', to],
  ['rejected a recipient with 550', 'smtp://127.0.0.1', 'plain', ['nobody@a.test']],
])('the error says "%s"', async (reason, url, port, recipients) => {
  expect((await send(url, port, recipients))?.reason).toContain(reason);
});
