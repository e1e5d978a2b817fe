/**
 * Tests site options on one host: taking over a published port, health checks, passwords, and certificates in an
 * adopted haproxy configuration.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import type { SiteAddAnswer, SiteRow } from '../../plugins/sites/operations/site-answers.ts';
import { eventually } from '../await.ts';
import { relaxedTimeouts, TestCluster } from '../testbed/cluster.ts';
import { siteImage } from '../testbed/site-image.ts';

let cluster: TestCluster;
let host: LocalHost;
const soon = { withinMs: 60_000, everyMs: 250 };
const project = '/run/blog/compose.yaml';

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 1, roles: [['web']], daemonEnv: relaxedTimeouts });
  host = cluster.bed.host(0);
  await siteImage(host, 'demo/site:1', { version: '1' });
}, 600_000);

afterAll(() => cluster?.destroy());

const add = (...words: string[]): Promise<SiteAddAnswer> =>
  cluster.json(0, ['site', 'add', ...words, '--yes']);
const status = (domain: string, flags = ''): Promise<string> =>
  host.mustExec(
    `curl -s -m 10 -o /dev/null -w '%{http_code}' -H 'Host: ${domain}' ${flags} http://${host.ip}/`,
  );

describe('a site', { timeout: 300_000 }, () => {
  it('takes over port 80 from a Compose project without a change to its file', async () => {
    await host.mustExec('mkdir -p /run/blog');
    host.writeFile(
      project,
      'services:\n  web: { image: "demo/site:1", ports: ["80:80"], stop_grace_period: 1s }\n',
    );
    await cluster.json(0, ['apply', '-f', project, '--yes', '--wait']);
    expect(await status('other.test')).toBe('200');
    const { plan } = await add('blog.test', '--service', 'blog-web', '--tls', 'off');
    expect(plan?.join()).toContain('take over port 80 from blog-web');
    expect([await status('blog.test'), await status('other.test')]).toEqual(['200', '404']);
    const again = await cluster.json(0, ['apply', '-f', project, '--yes', '--wait']);
    expect(again).toMatchObject({ changed: 0 });
  });

  it('can require a password', async () => {
    const made = await host.mustExec('echo sesame | trellis site hash-password ann');
    await add('blog.test', '--basic-auth', made.trim());
    expect([await status('blog.test'), await status('blog.test', '-u ann:sesame')]).toEqual([
      '401',
      '200',
    ]);
    await add('blog.test', '--basic-auth', 'none');
  });

  it('is reported as down while its protocol is wrong', async () => {
    await add('blog.test', '--protocol', 'h2c');
    await eventually(async () => {
      await status('blog.test');
      const [row] = await cluster.ask<SiteRow[]>(0, 'site/ls');
      return row?.state === 'down' && row.reason?.includes('5xx') === true;
    }, soon);
    expect((await add('blog.test', '--protocol', 'http')).site?.state).toBe('serving');
  });

  it('passes health checks for a service that accepts only its own domain', async () => {
    const script = String.raw`#!/bin/sh
[ "$HTTP_HOST" = strict.test ] || printf 'Status: 400 Bad Request\r\n'
printf 'Content-Type: text/plain\r\n\r\n'`;
    const start =
      'mkdir -p /www/cgi-bin && cd /www && echo "$CGI" >cgi-bin/index.cgi && chmod +x cgi-bin/* && exec busybox httpd -f -p 80';
    const strict = {
      role: 'web',
      image: 'demo/site:1',
      command: ['sh', '-c', start],
      env: { CGI: script },
      ports: [80],
      health: { http: '/cgi-bin/index.cgi', interval: '1s' },
    };
    const sites = { 'strict.test': { service: 'strict', tls: 'off' } };
    await cluster.mustApply(
      0,
      JSON.stringify({ apiVersion: 'trellis/v1', services: { strict }, sites }),
    );
    expect(await status('strict.test')).toBe('200');
  });
});

describe('an adopted haproxy configuration', { timeout: 300_000 }, () => {
  it('serves its new certificate after a renewal', async () => {
    const issue = (name: string): Promise<string> =>
      host.mustExec(
        `openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=${name} -keyout - >/run/new.pem 2>/dev/null && mv /run/new.pem /run/own.pem`,
      );
    const subject = async (): Promise<string> =>
      (await host.exec(`openssl s_client -connect ${host.ip}:9443 </dev/null`)).stdout;
    await issue('first.test');
    host.writeFile(
      '/run/own.cfg',
      'global\n  stats socket /run/own-haproxy/admin.sock\nfrontend own\n  mode http\n  timeout client 5s\n  bind *:9443 ssl crt /run/own.pem\n',
    );
    await cluster.json(0, ['lb', 'adopt', '/run/own.cfg', '--yes']);
    expect(await subject()).toContain('first.test');
    await issue('renewed.test');
    await eventually(async () => (await subject()).includes('renewed.test'), soon);
    // Check that the relay's socket survives reloads.
    expect(await status('blog.test', '--http2-prior-knowledge -d x')).toBe('200');
  });
});
