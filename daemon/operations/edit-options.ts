/** Passes `--change`, `--draft` and confirmations from a command to the edit that it makes, and finishes its deployments. */
import { operationHooks } from '../../plugins/generated/hooks.ts';
import { Deploying, type Deployer } from './deployments/deployer.ts';
import { followUp } from './deployments/follow-up.ts';
import { DraftSaved } from './edit-document.ts';
import type { Editing, Operation } from './operation.ts';
import { invalid } from '../base/errors.ts';

/** The commands whose `--wait` waits for the services, and not only for the other hosts. */
const waitingCalls =
  /^(desired\/apply|project\/(rollback|set-variables)|service\/(update|rollback))$/;

export function withEditOptions(operation: Operation, deployer: Deployer): Operation {
  if (!operation.isMutation) return operation;
  const run: Operation['run'] = async (context, params) => {
    const { change, draft, commit, takeFrom, overrideTicket, overrideEnv } =
      params as Partial<Editing>;
    const { hash, wait, noPlan } = params as { hash?: unknown; wait?: unknown; noPlan?: unknown };
    const { rehearse, noRehearse } = params as { rehearse?: unknown; noRehearse?: unknown };
    if (rehearse === true && noRehearse === true)
      throw invalid('--rehearse and --no-rehearse exclude each other');
    const editing: Editing = {
      deploying: new Deploying(deployer, context, hash),
      call: `${operation.group}/${operation.command}`,
      change,
      draft,
      commit,
      takeFrom,
      rehearse: noRehearse === true ? false : rehearse === true || undefined,
      overrideTicket,
      overrideEnv,
      review: (edit) =>
        operationHooks.reduce((one, hooks) => hooks.beforeEdit?.(context, one) ?? one, edit),
    };
    let error: unknown = null;
    try {
      return await operation.run(Object.assign(context, { editing }), params);
    } catch (cause) {
      if (cause instanceof DraftSaved) return { ...cause.receipt, draft };
      error = cause;
      throw cause;
    } finally {
      // Git and automatic updates finish their deployments themselves, under a lease.
      const own = editing.deploying.started.filter(({ isAutomatic }) => !isAutomatic);
      const hasWaited = wait === true && noPlan !== true && waitingCalls.test(editing.call);
      if (own.length > 0) await followUp(deployer, context, own, hasWaited ? { error } : undefined);
    }
  };
  // Copying the descriptors keeps `params` lazy.
  return Object.assign(
    Object.defineProperties({}, Object.getOwnPropertyDescriptors(operation)) as Operation,
    { run },
  );
}
