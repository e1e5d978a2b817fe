/** Describes the changes to repositories in a plan. */
import { fieldTitles } from '../../crdt/kinds/object.ts';
import { changedFields } from '../../daemon/plan/explain/version-diff.ts';
import { definePlanHooks } from '../../daemon/plan/plan-hooks.ts';

export default definePlanHooks({
  explain: (before, after) => {
    const [was, is] = [before, after].map((p) => new Map(p?.repositories?.map((r) => [r.name, r])));
    return [...new Set([...was!.keys(), ...is!.keys()])].toSorted().flatMap((key) => {
      const [old, next, name] = [was!.get(key), is!.get(key), `repository ${key}`];
      if (next === undefined) return { name, what: 'is removed', how: 'its backups are kept' };
      if (old === undefined) return { name, what: 'is new', how: next.url };
      const fields = changedFields(old, next).filter((one) => !['id', 'source'].includes(one));
      return fields.length === 0 ? [] : { name, what: fieldTitles('repository', fields), how: '' };
    });
  },
});
