/**
 * Builds the web UI's static files with esbuild. `npm run build` uses it for the bundle, and the daemon uses it when
 * running from a source checkout.
 */
import { readFile } from 'node:fs/promises';
import path from 'node:path';
import { build, type Metafile, type OutputFile, type Plugin } from 'esbuild';

const root = path.resolve(import.meta.dirname, '../..');
const source = path.join(root, 'daemon/ui');
const entry = 'daemon/ui/main.tsx';
const app = 'daemon/ui/app.tsx';

export interface BuiltPage {
  /**
   * The built files by name, such as 'index.html' and 'main-K3J2.js'. Every name except index.html includes a content
   * hash.
   */
  readonly files: ReadonlyMap<string, Uint8Array>;
  readonly metafile: Metafile;
}

export async function buildPage(): Promise<BuiltPage> {
  const { outputFiles, metafile } = await build({
    entryPoints: [path.join(root, entry)],
    outdir: path.join(root, 'dist/ui'),
    absWorkingDir: root,
    bundle: true,
    splitting: true,
    format: 'esm',
    // Support browsers that are up to two years old.
    target: ['chrome120', 'firefox121', 'safari17'],
    minify: true,
    entryNames: '[name]-[hash]',
    chunkNames: '[name]-[hash]',
    assetNames: '[name]-[hash]',
    loader: { '.svg': 'file' },
    jsx: 'automatic',
    jsxImportSource: 'preact',
    legalComments: 'none',
    plugins: [icons, plainFiles, oneFirstChunk],
    metafile: true,
    write: false,
    logLevel: 'warning',
  });
  const files = new Map(outputFiles.map((file) => [path.basename(file.path), file.contents]));
  files.set('index.html', Buffer.from(await indexPage(metafile, outputFiles)));
  return { files, metafile };
}

async function indexPage(metafile: Metafile, files: readonly OutputFile[]): Promise<string> {
  const [name, output] =
    Object.entries(metafile.outputs).find(([, one]) => one.entryPoint === entry) ?? [];
  if (name === undefined || output?.cssBundle === undefined)
    throw new Error(`building ${entry} produced no script or no stylesheet`);
  const early = output.imports.filter(({ kind }) => kind === 'import-statement');
  const icon = files.find((file) => path.basename(file.path).startsWith('tab-ok-'));
  if (icon === undefined) throw new Error('the web UI build contains no favicon');
  const template = await readFile(path.join(source, 'index.html'), 'utf8');
  return template
    .replace('STYLE', path.basename(output.cssBundle))
    .replace('SCRIPT', path.basename(name))
    .replace('ICON', path.basename(icon.path))
    .replace(
      '<!-- EARLY -->',
      early
        .map((one) => `<link rel="modulepreload" href="HERE${path.basename(one.path)}" />`)
        .join(''),
    );
}

/**
 * An esbuild plugin for `import shapes from 'icon:octagon-x'`. It yields the icon's shapes without the `<svg>` wrapper,
 * which is the same for all icons.
 */
const icons: Plugin = {
  name: 'icons',
  setup(setup) {
    setup.onResolve({ filter: /^icon:/ }, ({ path: name }) => ({
      path: name.slice('icon:'.length),
      namespace: 'icon',
    }));
    setup.onLoad({ filter: /.*/, namespace: 'icon' }, async ({ path: name }) => {
      const file = path.join(root, 'node_modules/lucide-static/icons', `${name}.svg`);
      const [, shapes = ''] = /<svg[^>]*>(.*)<\/svg>/s.exec(await readFile(file, 'utf8')) ?? [];
      return { contents: shapes.replaceAll(/\s*\n\s*/g, ''), loader: 'text' };
    });
  },
};

/**
 * An esbuild plugin for `import address from 'file:@xterm/xterm/css/xterm.css'`. It emits the file unchanged, for
 * components that load their styles lazily.
 */
const plainFiles: Plugin = {
  name: 'plain-files',
  setup(setup) {
    setup.onResolve({ filter: /^file:/ }, ({ path: name }) => ({
      // An absolute path would make the hashed file names depend on the location of the checkout.
      path: path.join('node_modules', name.slice('file:'.length)),
      namespace: 'plain-file',
    }));
    setup.onLoad({ filter: /.*/, namespace: 'plain-file' }, async ({ path: name }) => ({
      contents: await readFile(path.join(root, name)),
      loader: 'file',
    }));
  },
};

/**
 * esbuild makes a chunk for each set of lazy modules that share code, which would split the first load into dozens of
 * requests. If every lazy module imports the app, all of the first load is in the same set.
 */
const oneFirstChunk: Plugin = {
  name: 'one-first-chunk',
  setup(setup) {
    setup.onResolve({ filter: /^\..*\.tsx?$/ }, ({ path: name, kind, resolveDir }) =>
      kind === 'dynamic-import'
        ? { path: path.relative(root, path.join(resolveDir, name)), namespace: 'lazy' }
        : undefined,
    );
    setup.onLoad({ filter: /.*/, namespace: 'lazy' }, async ({ path: name }) => {
      const hasDefault = /^export default /m.test(await readFile(path.join(root, name), 'utf8'));
      const lines = [
        `import './${app}';`,
        `export * from './${name}';`,
        hasDefault ? `export { default } from './${name}';` : '',
      ];
      return { contents: lines.join('\n'), resolveDir: root };
    });
  },
};
