/** `npm run generate`: updates every generated file. */
import { writeFileSync } from 'node:fs';
import { updateApiFiles } from './api-files.ts';
import { pluginLists } from './plugin-lists.ts';

for (const [file, text] of pluginLists())
  writeFileSync(new URL(`../../${file}`, import.meta.url), text);

// These modules load the plugin lists, so they are imported only now.
const { errorDocsFile, renderErrorDocs } = await import('./error-docs.ts');
const { fileDocsFile, renderFileDocs } = await import('./file-docs.ts');
const { problemDocsFile, renderProblemDocs } = await import('./problem-docs.ts');
writeFileSync(problemDocsFile, renderProblemDocs());
writeFileSync(errorDocsFile, renderErrorDocs());
writeFileSync(fileDocsFile, renderFileDocs());
await updateApiFiles();
