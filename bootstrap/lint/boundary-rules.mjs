/** The oxlint rules for the boundaries of plugins and of the daemon. `.oxlintrc.json` says where each applies. */

/** The modules of `daemon/` that a plugin may import besides those in `daemon/sdk/`; see extending.md. */
export const pluginContracts = [
  'cli/confirm.ts',
  'cli/flags.ts',
  'cli/layout.ts',
  'clock.ts',
  'errors.ts',
  'health/problem.ts',
  'operations/operation-hooks.ts',
  'operations/operation.ts',
  'operations/wire.ts',
  'plan/plan-hooks.ts',
  'plugin.ts',
  'ui/parts/format.ts',
  'ui/plugin-page.ts',
];

/** Creates a rule from tests by node type. */
function forbid(message, tests) {
  return {
    create: (context) =>
      Object.fromEntries(
        Object.entries(tests).map(([type, isMatch]) => [
          type,
          (node) => void (isMatch(node) && context.report({ node, message })),
        ]),
      ),
  };
}

function imports(isMatch) {
  const test = (node) => isMatch(node.source.value ?? '', node);
  return { ImportDeclaration: test, ImportExpression: test, TSImportType: test };
}

const importsName = ({ specifiers = [] }, pattern) =>
  specifiers.some(({ imported }) => pattern.test(imported?.name ?? ''));

const isTimer = (node) => node.name === 'setTimeout' || node.name === 'setInterval';

const rules = {
  'plugin-interface': forbid(
    'Import this from daemon/sdk/: see extending.md.',
    imports((source) => {
      const [, module] = /\.\.\/daemon\/(.+)/.exec(source) ?? [];
      return module && !module.startsWith('sdk/') && !pluginContracts.includes(module);
    }),
  ),
  'no-sdk': forbid(
    'The core imports the file that defines a name, not daemon/sdk/.',
    imports((source) => source.includes('/sdk/')),
  ),
  'no-real-timers': forbid("Use the context's timers, which tests can simulate.", {
    ...imports(
      (source, node) =>
        source.endsWith('daemon/base/clock.ts') || importsName(node, /^set(Timeout|Interval)$/),
    ),
    CallExpression: ({ callee }) => isTimer(callee),
    MemberExpression: ({ object, property }) =>
      (object.name === 'AbortSignal' && property.name === 'timeout') ||
      (object.name === 'globalThis' && isTimer(property)),
  }),
  'no-child-process': forbid(
    'Use runTool or startProgram from plugins/shared/.',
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
