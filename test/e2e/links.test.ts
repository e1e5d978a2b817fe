/** Links two clusters of one host each. The tests share the clusters and run in order. */
import { randomBytes } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { makeImage } from '../testbed/image.ts';
import { Testbed } from '../testbed/testbed.ts';
import type { InitOutcome } from '../../daemon/answers/cluster.ts';

const withinMs = 60_000;
const [prod, dev] = [0, 1];
const shop = `apiVersion: trellis/v1
config: { sender: { required: true } }
services:
  shop:
    role: web
    image: demo/shop:1
    stopGrace: 1s
    env: { SENDER: "{{ config.sender }}" }
    files: [{ file: logo, mount: /logo }]
`;

let cluster: TestCluster;
const ids: string[] = [];
const host = (index: number) => cluster.bed.host(index);

async function run(index: number, line: string, code = 0): Promise<string> {
  const result = await host(index).exec(`cd /srv; trellis ${line}`, { timeoutMs: 150_000 });
  const output = result.stdout + result.stderr;
  expect(result.code, `${line}: ${output}\n${cluster.log(index).slice(-600)}`).toBe(code);
  return output;
}

async function refusedWithBothIds(index: number, line: string, code: number): Promise<string> {
  const output = await run(index, line, code);
  for (const id of ids) expect(output).toContain(id);
  return output;
}

const addLink = (name: string, to: number): string =>
  `link add ${name} ${host(to).ip} --cluster ${ids[to]}`;
const promote = 'promote --from dev --yes --set sender=orders@example.com --wait --watch 0s';
const version = (index: number): Promise<string> => run(index, 'exec shop -- cat /version');

beforeAll(async () => {
  cluster = new TestCluster(await Testbed.create({ hosts: 2 }));
  for (const [index, env, operator] of [
    [prod, 'production', 'ada'],
    [dev, 'development', 'dan'],
  ] as const) {
    await cluster.startDaemon(index);
    const init = `init --name shop --env ${env} --operator ${operator} --role web`;
    const { clusterId, passphrase } = await cluster.json<InitOutcome>(index, init.split(' '));
    ids.push(clusterId);
    for (const one of cluster.bed.hosts) one.writeFile(`/srv/${operator}`, passphrase!, 0o600);
  }
  await makeImage(host(dev), 'demo/shop:1', {
    files: { '/version': 'one', '/padding': randomBytes(12 << 20) },
  });
  host(dev).writeFile('/srv/logo', randomBytes(300_000));
  host(dev).writeFile('/srv/shop.yaml', shop);
  await run(dev, 'file put logo logo --change feature');
  await run(
    dev,
    'apply -f shop.yaml --set sender=dev@example.com --change feature --yes --wait --watch 0s',
  );
}, 300_000);
afterAll(() => cluster.destroy());

describe('a link from production to dev', { timeout: 240_000 }, () => {
  it('is not added if another cluster responds, or under the name of an environment', async () => {
    const wrong = `link add dev ${host(prod).ip} --cluster ${ids[dev]}`;
    expect(await refusedWithBothIds(prod, wrong, 1)).toContain(`belongs to cluster ${ids[prod]}`);
    expect(await run(prod, addLink('production', dev), 3)).toContain('has an environment named');
    await run(prod, `${addLink('dev', dev)} --dry-run`);
    expect(await run(prod, 'link ls')).toBe(`ID of this cluster: ${ids[prod]}\nno links\n`);
  });

  it('is refused and audited until dev allows it', async () => {
    expect(await run(prod, addLink('dev', dev))).toContain(`link allow production ${ids[prod]}`);
    await run(prod, 'env chain dev production --yes');
    expect(await refusedWithBothIds(prod, promote, 3)).toContain('the link is not allowed');
    expect(await run(dev, 'audit')).toMatch(new RegExp(`ada@${ids[prod]} .*LINK_REFUSED`));
    expect(await run(prod, 'history')).toContain('add link dev');
  });

  it("does not let dev read or manage production, even with production's passphrase", async () => {
    await run(dev, addLink('production', prod));
    for (const line of [
      'promote --from production --yes',
      'login --env production --passphrase-file ada',
      'config set sender dev --env production',
      'invite --env production',
    ])
      expect(await refusedWithBothIds(dev, line, 3)).toContain('leads the other way');
    expect((await run(prod, 'audit')).match(/dan@dev .*LINK_REFUSED/g)).toHaveLength(4);
    expect(await run(prod, `link allow back ${ids[dev]}`, 3)).toContain('both directions');
    await run(dev, 'link rm production');
    await run(dev, `link allow production ${ids[prod]}`);
    expect(await run(dev, addLink('back', prod), 3)).toContain('both directions');
  });

  it('shows only what dev has published, and asks for missing values', async () => {
    expect(JSON.parse(await run(prod, 'promote --dry-run --json'))).toMatchObject({ changes: [] });
    await run(dev, 'change publish v7.2');
    await run(dev, 'file put unfinished shop.yaml');
    const preview = await run(prod, 'promote --dry-run', 1);
    expect(preview).toContain('v7.2');
    expect(preview).toContain('--set sender');
    expect(preview).not.toContain('unfinished');
    expect(await run(dev, 'audit')).toMatch(/ada@production .*link read +ok/);
  });

  it('writes nothing if dev stops during the transfer', async () => {
    await host(dev).mustExec('tc qdisc add dev eth0 root tbf rate 4mbit burst 64k latency 50ms');
    const promoting = refusedWithBothIds(prod, promote, 1);
    await eventually(
      () => host(prod).mustExec('find /var/lib/trellis/blobs/parts -size +1024k | grep .'),
      { withinMs },
    );
    await cluster.daemon(dev).signal('TERM');
    await cluster.daemon(dev).exited;
    await host(dev).mustExec('tc qdisc del dev eth0 root');
    await promoting;
    expect(await run(prod, 'export')).not.toContain('demo/shop');
    expect(await refusedWithBothIds(prod, promote, 1)).toContain('ECONNREFUSED');
  });

  it("resumes the transfer, and deploys the image and file with production's value", async () => {
    await cluster.startDaemon(dev);
    await eventually(() => run(prod, 'promote --dry-run --set sender=x'), { withinMs });
    expect(await run(prod, promote)).toContain('resuming');
    const [sum] = (await host(dev).mustExec('sha256sum /srv/logo')).split(' ');
    expect(
      await run(prod, "exec shop -- sh -c 'echo $(cat /version) $SENDER $(sha256sum /logo)'"),
    ).toContain(`one orders@example.com ${sum}`);
    expect(await run(prod, 'file ls')).not.toContain('unfinished');
  });

  it('lets an operator of dev manage dev from production', async () => {
    expect(await run(prod, 'file ls --env dev', 3)).toContain('trellis login --env dev');
    expect(await run(prod, 'login --env dev --passphrase-file ada', 3)).toContain('LOGIN_REFUSED');
    expect(await run(prod, 'login --env dev --passphrase-file dan --json')).not.toContain('token');
    await run(prod, 'file rm unfinished --env dev --yes');
    expect(await run(dev, 'audit')).toMatch(/dan +https +file rm unfinished +ok/);
    host(prod).writeFile('/srv/script', 'echo $SENDER; exit 7\n');
    expect(await run(prod, 'exec --env dev -i shop -- sh < script', 7)).toContain(
      'dev@example.com',
    );
    for (const line of ['leave --yes', 'ssh h2', 'ui', 'lock job -- true'])
      expect(await run(prod, `--env dev ${line}`, 3)).toContain('through a link');
    await run(prod, 'operator add eve --permission operator --env dev');
    expect(await run(dev, 'operator ls')).toMatch(/eve .*development/);
    expect(await run(prod, 'whoami')).toContain('ada');
  });

  it('sends a fix back with its image, and does not offer it again', async () => {
    await makeImage(host(prod), 'demo/shop:2', { files: { '/version': 'two' } });
    await run(prod, 'env chain production --yes');
    await run(prod, 'service update shop --image demo/shop:2 --yes --wait');
    await run(prod, 'env chain dev production --yes');
    await run(prod, 'change publish hotfix');
    expect(await run(prod, 'promote --from production --env dev', 3)).toContain('promote -f -');
    await run(
      prod,
      'change show hotfix --format yaml | trellis promote -f - --env dev --yes --wait --watch 0s',
    );
    expect(await version(dev)).toContain('two');
    expect(JSON.parse(await run(prod, 'promote --dry-run --json'))).toMatchObject({ changes: [] });
  });

  it('ends the login to dev with either logout', async () => {
    for (const logout of ['logout --env dev', 'logout; trellis login --passphrase-file ada']) {
      await run(prod, logout);
      expect(await run(prod, 'file ls --env dev', 3)).toContain('LINK_LOGIN_REQUIRED');
      await run(prod, 'login --env dev --passphrase-file dan');
    }
  });

  it('stops working when either side removes it, and services keep running', async () => {
    await run(dev, 'link rm production');
    for (const line of [promote, 'file ls --env dev']) await refusedWithBothIds(prod, line, 3);
    await run(prod, 'link rm dev');
    expect(await run(prod, promote, 2)).toContain('environment dev does not exist');
    expect(await version(prod)).toContain('two');
  });
});
