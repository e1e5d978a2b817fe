/** The oxlint rules for the boundaries of plugins and of the daemon. `.oxlintrc.json` says where each applies. */
import { builtInPlugins } from '../../plugins/list.ts';

/** The modules of `crdt/` that an optional plugin may import. */
const crdtForPlugins = [
  'addresses/host-address.ts',
  'addresses/networks.ts',
  'codec.ts',
  'compose/env-text.ts',
  'compose/secrets/guess.ts',
  'document/leaves.ts',
  'durations.ts',
  'facts/fact-fields.ts',
  'facts/host-fact.ts',
  'facts/topic.ts',
  'file/edit-message.ts',
  'file/field-reader.ts',
  'file/file-text.ts',
  'file/file-tree.ts',
  'file/locate.ts',
  'file/project-origin.ts',
  'file/project-settings.ts',
  'file/short-forms.ts',
  'file/templates.ts',
  'files/model.ts',
  'files/secrets.ts',
  'hash32.ts',
  'held-hosts.ts',
  'ids.ts',
  'kinds/field.ts',
  'kinds/forms.ts',
  'kinds/group.ts',
  'kinds/lists.ts',
  'kinds/object.ts',
  'kinds/placement.ts',
  'kinds/role.ts',
  'kinds/run.ts',
  'listed.ts',
  'mebibytes.ts',
  'memoized.ts',
  'model.ts',
  'objects.ts',
  'plan.ts',
  'plugin-schema.ts',
  'privileges/privilege.ts',
  'privileges/references.ts',
  'records.ts',
  'same-value.ts',
  'schedule/schedule.ts',
  'shapes.ts',
  'witness-hosts.ts',
];

/** Creates a rule from tests by node type. */
function forbid(message, tests) {
  return {
    create: (context) =>
      Object.fromEntries(
        Object.entries(tests).map(([type, isMatch]) => [
          type,
          (node) => {
            if (isMatch(node, context.filename)) context.report({ node, message });
          },
        ]),
      ),
  };
}

function imports(isMatch) {
  const test = (node, file) => node.source && isMatch(node.source.value ?? '', node, file);
  return {
    ImportDeclaration: test,
    ImportExpression: test,
    TSImportType: test,
    ExportNamedDeclaration: test,
    ExportAllDeclaration: test,
  };
}

/** Whether a file in `plugins/` may import `source`. */
function isAllowedForPlugin(file, source) {
  const [, folder, module] = /\.\.\/(daemon|crdt|bootstrap)\/(.+)/.exec(source) ?? [];
  const [, plugin = 'shared'] = /.*\bplugins\/([^/]+)\//.exec(file) ?? [];
  if (folder === undefined || builtInPlugins.includes(plugin)) return true;
  if (plugin === 'shared') return folder === 'crdt' || /^(base|system)\//.test(module);
  return folder === 'crdt' ? crdtForPlugins.includes(module) : module.startsWith('sdk/');
}

const importsName = ({ specifiers = [] }, pattern) =>
  specifiers.some(({ imported }) => pattern.test(imported?.name ?? ''));

const isTimer = (node) => node.name === 'setTimeout' || node.name === 'setInterval';

const rules = {
  'plugin-interface': forbid(
    'An optional plugin imports only daemon/sdk/ and the modules of crdt/ that bootstrap/lint/boundary-rules.mjs lists.',
    imports((source, _node, file) => !isAllowedForPlugin(file, source)),
  ),
  'no-sdk': forbid(
    'The core imports the file that defines a name, not daemon/sdk/.',
    imports((source) => source.includes('/sdk/')),
  ),
  'no-real-timers': forbid("Use the context's timers, which tests can simulate.", {
    ...imports((source, node) => importsName(node, /^(systemClock|setTimeout|setInterval)$/)),
    CallExpression: ({ callee }) => isTimer(callee),
    MemberExpression: ({ object, property }) =>
      (object.name === 'AbortSignal' && property.name === 'timeout') ||
      (object.name === 'globalThis' && isTimer(property)),
  }),
  'no-child-process': forbid(
    'Use runTool or startProgram from daemon/system/.',
    imports((source, { importKind }) => source.endsWith('child_process') && importKind !== 'type'),
  ),
  'no-package-manager': forbid('Use daemon/system/install-package.ts.', {
    Literal: ({ value }) => ['apt', 'apt-get', 'dnf', 'yum', 'zypper', 'pacman'].includes(value),
  }),
  'no-rename': forbid(
    'Replace a file with daemon/system/atomic-file.ts or daemon/store/durable.ts.',
    imports((source, node) => source.startsWith('node:fs') && importsName(node, /^rename(Sync)?$/)),
  ),
};

export default { meta: { name: 'boundaries' }, rules };
