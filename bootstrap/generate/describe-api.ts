/** Writes `daemon/api/openapi.json` and the web UI's API types. `api-files.ts` runs it when they are out of date. */
import { commands } from '../../daemon/commands/table.ts';
import { allOperations, type OperationsDeps } from '../../daemon/operations/all-operations.ts';
import { writeFileAtomic } from '../../daemon/system/atomic-file.ts';
import { clientTypes } from './api-description/client-types.ts';
import { describeApi } from './api-description/document.ts';
import { typeSchemas } from './api-description/type-schemas.ts';
import { documentFile, sourceStamp, typesFile } from './api-files.ts';

const stamp = await sourceStamp();
/** The operations never run here, so their dependencies can be stubs. */
const operations = allOperations({ clock: { monotonicMs: () => 0 } } as unknown as OperationsDeps);
const document = describeApi(operations, commands, typeSchemas());
await writeFileAtomic(documentFile, JSON.stringify(document), 0o644);
await writeFileAtomic(typesFile, stamp + clientTypes(document), 0o644);
