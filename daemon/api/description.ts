/** Serves `/openapi.json`. The file is read on demand, to save startup time and memory. */
import { readFile } from 'node:fs/promises';

let generated: Promise<void> | undefined;

export async function describedApi(version: string): Promise<string> {
  // A bundle includes the document. A source checkout generates it on the first request.
  if (import.meta.filename.endsWith('.ts'))
    await (generated ??= import('../../bootstrap/generate/api-files.ts').then((files) =>
      files.updateApiFiles(),
    ));
  const text = await readFile(new URL('openapi.json', import.meta.url), 'utf8');
  const document = JSON.parse(text) as { readonly info: object };
  return JSON.stringify({ ...document, info: { ...document.info, version } });
}
