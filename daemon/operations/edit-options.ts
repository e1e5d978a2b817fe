/** Passes `--change`, `--draft` and the chain's confirmations from a command's parameters to the edit that it makes. */
import { operationHooks } from '../../plugins/generated/hooks.ts';
import { DraftSaved } from './edit-document.ts';
import type { Editing, Operation } from './operation.ts';

export function withEditOptions(operation: Operation): Operation {
  if (!operation.isMutation) return operation;
  const run: Operation['run'] = async (context, params) => {
    const { change, draft, commit, overrideTicket, overrideEnv } = params as Partial<Editing>;
    const editing: Editing = {
      call: `${operation.group}/${operation.command}`,
      change,
      draft,
      commit,
      overrideTicket,
      overrideEnv,
      review: (edit) =>
        operationHooks.reduce((one, hooks) => hooks.beforeEdit?.(context, one) ?? one, edit),
    };
    try {
      return await operation.run(Object.assign(context, { editing }), params);
    } catch (error) {
      if (error instanceof DraftSaved) return { ...error.receipt, draft };
      throw error;
    }
  };
  // Copying the descriptors keeps `params` lazy.
  return Object.assign(
    Object.defineProperties({}, Object.getOwnPropertyDescriptors(operation)) as Operation,
    { run },
  );
}
