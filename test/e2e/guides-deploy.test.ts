/** Runs the guides on deploying and updating services. */
import { expect, test, vi } from 'vitest';
import { repoDir } from '../../bootstrap/local-cluster/local-host.ts';
import { mustRun } from '../../bootstrap/local-cluster/run-command.ts';
import { startForge, forgeLogin } from '../testbed/forge.ts';
import { startGuide } from '../testbed/guide-shell.ts';
import { makeImage, webImage } from '../testbed/image.ts';
import { allowSsh } from '../testbed/ssh-server.ts';

vi.setConfig({ testTimeout: 400_000 });

test('configure-a-service', async ({ task }) => {
  const { guide, h1 } = await startGuide(task.name, { hosts: 2 });
  await makeImage(h1, 'demo/shop:3');
  guide.save('shop.yaml', guide.block('apiVersion'));
  expect(await guide.through('file show')).toContain('mail = shop@example.com');
  await guide.through('config get');
  expect(await guide.type('trellis exec shop -- cat /etc/shop.ini')).toContain('money = USD');
});

test('use-secrets', async ({ task }) => {
  const { guide, h1 } = await startGuide(task.name, { hosts: 1 });
  const mounted = () => h1.mustExec('trellis exec shop -- cat /run/secrets/stripe-key');
  await makeImage(h1, 'demo/shop:3');
  guide.save('shop.yaml', guide.block('apiVersion'));
  guide.save('new-key.txt', 'second-key');
  guide.answers['Value'] = 'first-key';
  await guide.through('new-key.txt');
  expect(await mounted()).toBe('second-key');
  await guide.through('secret rollback');
  expect(await mounted()).toBe('first-key');
});

test('schedule-a-job', async ({ task }) => {
  const { guide, h1 } = await startGuide(task.name, { hosts: 1 });
  await makeImage(h1, 'demo/backup:1', { command: ['echo', 'all saved'] });
  guide.save('compose.yaml', guide.block('services'));
  expect(await guide.through('job run')).toContain('all saved');
  expect(await guide.through('logs')).toContain('all saved');
});

test('scale-automatically', async ({ task }) => {
  const { guide, h1 } = await startGuide(task.name, { hosts: 1, roles: [['web']] });
  await makeImage(h1, 'example/shop:4');
  guide.save('shop.yaml', `apiVersion: trellis/v1\n${guide.block('scale:')}`);
  await guide.type('trellis apply -f shop.yaml');
  expect(await guide.type('trellis capacity show')).toContain('shop');
  guide.answers['Value'] = 'token-of-the-provider';
  await guide.through('secret put');
});

test('import-a-package', async ({ task }) => {
  const { guide, h1 } = await startGuide(task.name, { hosts: 1, roles: [['web']] });
  await makeImage(h1, 'demo/wiki:1');
  const file = (edition: number) =>
    `name: wiki\nservices: { web: { image: 'demo/wiki:1', environment: [EDITION=${edition}] } }\n`;
  guide.save('wiki.yaml', file(1));
  guide.save('wiki-2.yaml', file(2));
  guide.values['~/.ssh/'] = '';
  await guide.type(`ssh-keygen -q -t ed25519 -N '' -f id_ed25519
    ssh-keygen -Y sign -n trellis -f id_ed25519 wiki-2.yaml
    echo 127.0.0.1 example.com >>/etc/hosts; NODE_EXTRA_CA_CERTS=$PWD/server.pem
    openssl req -x509 -newkey ed25519 -nodes -subj /CN=example.com -keyout - >server.pem`);
  await h1.spawn(['sh', '-c', 'cd /root/shop; exec openssl s_server -WWW -port 443']);
  guide.values['AAAA…'] = h1.readFile('/root/shop/id_ed25519.pub').split(' ')[1]!;
  guide.save('roles.yaml', `apiVersion: trellis/v1\n${guide.block('signers')}`);
  await guide.type('trellis apply -f roles.yaml');
  expect(await guide.through('import https')).toContain('acme');
  await guide.type('trellis ps', { until: /wiki-web.*running/ });
  await guide.through('wiki-2.yaml');
  await guide.type('trellis exec wiki-web -- env', { until: 'EDITION=2' });
});

test('install-a-template', async ({ task }) => {
  const { cluster, guide, h1 } = await startGuide(task.name, { hosts: 1 });
  const forge = await startForge(cluster.bed);
  await webImage(h1, 'demo/ghost:1', 'my blog');
  const publish = (edition: number) =>
    forge.push('catalog', {
      'ghost.yaml': `# slogan: A blog\nservices: { ghost: { image: 'demo/ghost:1', environment: [SERVICE_URL_GHOST_80, SERVICE_PASSWORD_ADMIN, EDITION=${edition}] } }`,
    });
  await publish(1);
  guide.save('login', forgeLogin);
  guide.values['https://github.com/coollabsio/coolify.git'] = forge.httpUrl('catalog');
  guide.values['project catalog'] = 'project catalog --credentials-file login';
  guide.values['--wait'] = '--wait --tls off';
  const [password] = /SERVICE_PASSWORD_ADMIN=\w{32}/.exec(await guide.through('-- env'))!;
  expect(await h1.mustExec('curl -s -H Host:blog.example.com 127.0.0.1')).toBe('my blog\n');
  await publish(2);
  await guide.through('--project blog');
  expect(await guide.type('trellis exec blog-ghost -- env', { until: 'EDITION=2' })).toContain(
    password,
  );
});

test('private-registry', async ({ task }) => {
  const { cluster, guide, h1 } = await startGuide(task.name, { hosts: 1 });
  const { registry } = await startForge(cluster.bed);
  await makeImage(h1, `${registry}/web:1`);
  await h1.mustExec(`docker push ${registry}/web:1 && docker rmi ${registry}/web:1`);
  guide.save('compose.yaml', `services: { web: { image: '${registry}/web:1' } }`);
  guide.values['ghcr.io'] = registry;
  guide.answers['Value'] = 'anna:access-token';
  await guide.through('apply');
  expect(await cluster.containers(0)).toHaveLength(1);
});

test('update-images', async ({ task }) => {
  const { cluster, guide } = await startGuide(task.name, { hosts: 1 });
  const builder = await cluster.bed.grow({ engine: true });
  const image = `${(await startForge(cluster.bed)).registry}/nginx:1.27`;
  const publish = async (text: string) => {
    await webImage(builder, image, text);
    await builder.mustExec(`docker push ${image}`);
  };
  await publish('first');
  guide.save('compose.yaml', `services: { web: { image: '${image}' } }`);
  await guide.type('trellis apply --wait --watch 0s');
  await publish('second');
  expect(await guide.through('outdated')).toContain('new image for this tag');
  await guide.through('--off');
  expect(await guide.type('trellis exec shop-web -- cat /www/index.html')).toContain('second');
});

test('deploy-from-git', async ({ task }) => {
  const { cluster, guide, h1 } = await startGuide(task.name, { hosts: 1 });
  const forge = await startForge(cluster.bed);
  const image = `${forge.registry}/web:1`;
  await webImage(h1, image, 'from Git');
  await h1.mustExec(`docker push ${image}`);
  await forge.push('shop', {
    'deploy/compose.yaml': `services: { web: { image: '${image}', ports: ['8080:80'], environment: ['DB_PASSWORD=\${DB_PASSWORD}'] } }`,
  });
  guide.values['git@example.com:team/shop.git'] = forge.sshUrl('shop');
  await guide.type('echo DB_PASSWORD=copper-wren-17 >.env');
  forge.allow(/^ssh-ed25519 \S+/m.exec(await guide.through('git add'))![0]);
  await guide.type('trellis git sync shop');
  await guide.type(`curl -s ${h1.ip}:8080`, { until: 'from Git' });
  expect(await guide.through('webhook')).toContain('https://');
});

test('deploy-from-ci', async ({ task }) => {
  const { cluster, guide, h1 } = await startGuide(task.name, { hosts: 1, roles: [['main']] });
  const runner = await cluster.bed.grow({ engine: true });
  const job = { on: runner };
  const useToken = (output: string) => guide.type(output.match(/TRELLIS_\w+=\S+/g)!.join(' '), job);
  const commit = (text: string) => runner.writeFile('/root/shop/index.html', text);
  const testInStaging = async (text: string) => {
    commit(text);
    await useToken(staging);
    await guide.type(guide.block('--keep-secrets'), job);
  };
  await webImage(runner, 'demo/base:1', 'base');
  runner.writeFile('/root/shop/Dockerfile', 'FROM demo/base:1\nCOPY index.html /www/\n');
  runner.writeFile(
    '/root/shop/compose.yaml',
    "services: { web: { build: ., ports: ['8080:80'] } }",
  );
  commit('first');
  await useToken(await guide.through('token create'));
  await guide.through('apply', job);
  expect(await h1.mustExec(`curl -s ${h1.ip}:8080`)).toBe('first');

  await guide.type('trellis env create staging --before prod');
  const { index } = await cluster.bed.grow({ engine: true });
  await cluster.startDaemon(index);
  await cluster.admit(index, ['main'], 0, 'staging');
  const [staging, prod] = [await guide.through('ci-staging'), await guide.through('ci-prod')];
  await testInStaging('second');
  await guide.type('BUILD_NUMBER=41; mkdir changes', job);
  await guide.through('change publish', job);
  await useToken(prod);
  await guide.through('promote', job);
  expect(await h1.mustExec(`curl -s ${h1.ip}:8080`)).toBe('second');

  await testInStaging('third');
  await guide.type('trellis change publish build-42', job);
  await guide.through('change show', job);
  await useToken(prod);
  await guide.through('promote -f', job);
  expect(await h1.mustExec(`curl -s ${h1.ip}:8080`)).toBe('third');
});

test('remote-cli', async ({ task }) => {
  const { cluster, guide, h1, h2 } = await startGuide(task.name, { hosts: 2 });
  const laptop = await cluster.bed.grow({ engine: true, hasTrellis: false });
  await laptop.mustExec(`mkdir -p /root/shop; ln -sf ${process.execPath} /usr/local/bin/node`);
  const pack = `cd ${repoDir}; npm pack --pack-destination ${laptop.rootPath}/root/shop`;
  await mustRun('sh', ['-ec', pack], { timeoutMs: 300_000 });
  // The laptop cannot download the optional runtime, so it uses its own Node.js.
  guide.values['npm install'] = 'npm install --offline --prefix /usr/local';
  await allowSsh(laptop, [h1, h2]);
  const serve = 'echo started; trap exit TERM; httpd -f -p 5432 & wait';
  const files = { '/tmp/dump.sql': 'SELECT 1', '/var/www/index.html': '' };
  await makeImage(laptop, 'demo/shop:1', { files, command: ['sh', '-c', serve] });
  const { operator } = await cluster.json<{ operator: string }>(0, ['whoami']);
  Object.assign(guide.values, { 'h1.example.com': h1.ip, 'h2.example.com': h2.ip, ada: operator });
  guide.host = laptop;
  guide.answers['/ #'] = 'exit';
  guide.save('info.json', await h1.mustExec('trellis info --json'));
  guide.save('themes/dark.css', 'black');
  guide.save(
    'compose.yaml',
    "services: { web: { image: 'demo/shop:1' }, db: { image: 'demo/shop:1' } }",
  );
  await guide.through('logs -f', { stopAt: 'started' });
  await guide.through('forward', { stopAt: '5432' });
  expect(laptop.readFile('/root/shop/dump.sql')).toBe('SELECT 1');
  expect(await h1.mustExec('trellis exec shop-web -- cat /var/www/themes/dark.css')).toBe('black');
});
