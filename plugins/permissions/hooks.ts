/** Adds `env set paths.allow`, and keeps those directories apart from the paths that root relies on. */
import {
  allowedPathsPointer,
  isAllowedPath,
  normalizePath,
} from '../../crdt/privileges/host-paths.ts';
import { refuse, invalid } from '../../daemon/base/errors.ts';
import { nodeOf } from '../../daemon/operations/operation.ts';
import { defineHooks, type EnvSetting } from '../../daemon/operations/operation-hooks.ts';
import type { LeafPut } from '../../crdt/document/leaves.ts';
import { overlapsIn } from './overlaps.ts';
import { keptReferences } from './kept-references.ts';
import { refuseNestingInRollout } from './mount-changes.ts';
import { checkFile } from './limits.ts';
import { editSettings } from '../../daemon/operations/environments/edit-settings.ts';
import { viewAfter } from '../../daemon/operations/planning/plan-after.ts';
import type { NodeApi } from '../../daemon/node-api.ts';

const pathsMax = 64;
const todo =
  'move it elsewhere (a program belongs in /usr/local/bin), or allow narrower directories with `trellis env set paths.allow`';

function directoryOf(text: string): string {
  const path = normalizePath(text);
  const problem = !/^\/[^\p{C}*]*$/u.test(text)
    ? 'is not an absolute path without wildcards'
    : path === '/' || !isAllowedPath(`${path}/data`, [path])
      ? 'belongs to the system or to Trellis'
      : null;
  if (problem === null) return path;
  const reason = `${JSON.stringify(text)} ${problem}; paths.allow takes directories such as /srv/apps or /mnt/photos, or \`default\``;
  throw invalid(reason);
}

function refuseNewOverlap(node: NodeApi, puts: readonly LeafPut[]): void {
  for (const [path, text] of overlapsIn(viewAfter(node, puts)))
    if (!overlapsIn(node.envView()).has(path)) refuse(text, todo);
}

const allowedPaths: EnvSetting = {
  show: (view) => view.allowedPaths?.join(' '),
  set: (context, options, words) => {
    const node = nodeOf(context);
    const items = words
      .join(' ')
      .split(/[\s,]+(?=\/|$)/)
      .filter(Boolean);
    const isDefault = ['default', 'off'].includes(items.join());
    const paths = isDefault ? [] : [...new Set(items.map(directoryOf))];
    if (paths.length > pathsMax) throw invalid(`paths.allow takes at most ${pathsMax} directories`);
    const puts: LeafPut[] = [
      { object: 'settings', pointer: allowedPathsPointer, value: isDefault ? null : paths },
    ];
    refuseNewOverlap(node, puts);
    const warnings = (node.envView().allowedPaths ?? [])
      .filter((path) => !isAllowedPath(`${path}/data`, paths))
      .map(
        (path) =>
          `${path} is no longer allowed; \`trellis findings\` lists what operators still use there`,
      );
    const message = `environment ${node.env}: paths.allow ${items.join(' ')}`;
    return editSettings(context, options, { message, puts }, warnings);
  },
};

export default defineHooks({
  settings: { 'paths.allow': allowedPaths },
  prepareApply: checkFile,
  beforeEdit: (context, edit) => {
    refuseNewOverlap(nodeOf(context), edit.puts);
    if (context.scope !== undefined) refuseNestingInRollout(nodeOf(context), edit.puts);
    return edit;
  },
  checks: [
    {
      // An earlier release, or two admins at the same time, can have caused an overlap.
      code: 'path-overlap',
      find: (node) =>
        [...overlapsIn(node.envView())].map(([subject, text]) => ({ subject, text, todo })),
    },
    {
      code: 'foreign-resource',
      find: keptReferences,
    },
  ],
});
