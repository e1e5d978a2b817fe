/** Moves Docker Compose projects in and out. The code that reads Compose files is loaded on demand. */
import { z } from 'zod';
import { importedDirectories } from '../../crdt/compose/imported-paths.ts';
import { nodeOf } from '../../daemon/operations/operation.ts';
import { definePlugin } from '../../daemon/process/plugin.ts';
import { backgroundPlugin } from '../shared/background-plugin.ts';
import commands from './commands.ts';
import { Journal, journalKey } from './journal.ts';
import { importableDirectories } from './mounts.ts';
import { composeLabel, composeProjects, inspectContainers } from './originals.ts';
import { handle } from '../../daemon/operations/handle.ts';
import { findProject } from '../../daemon/operations/projects/find-project.ts';

export default definePlugin({
  operations: (tools) => [
    handle(commands['project adoptable'], async () => {
      const { entries } = tools.plugin(journalKey).file.now;
      const stopped = entries.flatMap(({ phase, originals }) =>
        phase === 'adopted' ? originals : [],
      );
      return [...composeProjects(await inspectContainers())].map(([name, own]) => ({
        name,
        directory: composeLabel(own[0]!, 'project.working_dir'),
        containers: own.length,
        running: own.filter(({ State }) => State.Running).length,
        isAdopted: own.every(({ Id }) => stopped.some(({ id }) => id === Id)),
      }));
    }),
    handle(commands.adopt, async (context, given) => {
      const { adopt } = await import('./adopt.ts');
      if (given.dryRun) return await adopt(context, tools, given);
      return await tools.plugin(journalKey).exclusively(() => adopt(context, tools, given));
    }),
    handle(commands['project import-dir'], async (context, given) =>
      (await import('./import-dir.ts')).importDirectories(context, given),
    ),
    handle(commands['project host-dirs'], (context, given) => {
      const { services } = findProject(nodeOf(context, given), given.project);
      return { pinning: importableDirectories(services), imported: importedDirectories(services) };
    }),
    handle(commands['project copy-dir'], {
      params: {
        step: z.enum(['measure', 'copy', 'finish', 'measure-original', 'quarantine']),
        paths: z.array(z.string().max(4_096)).max(100),
        run: z.string().regex(/^\w{1,40}$/),
        sinceMs: z.number().optional(),
      },
      run: async (context, given) => (await import('./import-steps.ts')).runStep(context, given),
    }),
    handle(commands.eject, async (context, given) =>
      (await import('./eject.ts')).eject(context, tools, given),
    ),
  ],
  host: (context) => {
    const journal = new Journal(context);
    return {
      plugin: backgroundPlugin('adopt', { purge: () => journal.file.remove() }),
      ignoredFields: ['instances', 'routes', 'keep', 'leaving'],
      services: { [journalKey]: journal },
      background: { start: () => journal.watch(), faults: () => journal.faults },
    };
  },
});
