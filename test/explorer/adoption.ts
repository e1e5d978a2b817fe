/** Applies the Writes check to data that enters Trellis with `adopt`, or leaves it with `eject` or `cp`. */
import type { Client } from './client.ts';
import { outputOf } from './operator.ts';
import { composePath, logName } from './projects.ts';
import type { Run } from './run.ts';
import { Violation } from './state.ts';

const writeEveryMs = 100;

/** Starts a project with Docker Compose, and adopts it while the client writes. */
export async function adopt(run: Run, client: Client): Promise<void> {
  const { cluster, operator } = run;
  const { project } = client;
  const started = await cluster.shell!('h1', `docker compose -f ${composePath(project)} up -d`);
  if (started.code !== 0)
    throw new Violation('Setup', `Docker Compose failed: ${outputOf(started)}`);
  await operator.until('the original accepts a write', () => client.probe(true));
  const adoption = operator.must('h1', `adopt ${project.name} --yes`).then(() => 'adopted');
  while ((await Promise.race([adoption, run.wait(writeEveryMs)])) !== 'adopted')
    await client.probe(true);
}

/** Checks that the file or directory that a command has exported has the writes from before `untilMs`. */
export async function checkExport(
  { cluster, state, print }: Run,
  { writes }: Client,
  {
    host,
    path,
    untilMs,
  }: { readonly host: string; readonly path: string; readonly untilMs: number },
): Promise<void> {
  const script = `[ -f ${path} ] && cat ${path} || cat ${path}/data/volumes/data/${logName}`;
  const { stdout } = await cluster.shell!(host, script);
  if (state.host(host)?.isOn !== true) return;
  const found = stdout.split('\n').filter((line) => line !== '');
  print(`${path} on ${host} has ${found.length} writes`);
  writes.checkExport(found, untilMs);
}
