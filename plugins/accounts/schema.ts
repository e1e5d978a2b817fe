/** Adds accounts to the configuration. */
import { defineSchema } from '../../crdt/plugin-schema.ts';
import { accountKind } from './schema/kind.ts';

export default defineSchema({ kinds: { account: accountKind } });
