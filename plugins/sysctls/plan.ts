/** Gives each host the kernel parameters of its roles, and describes their changes in a plan. */
import { definePlanHooks } from '../../daemon/sdk/plan.ts';

export default definePlanHooks({
  render: ({ self, committed: { inputs } }) => {
    const own = inputs.hosts.find(({ id }) => id === self)?.roles ?? [];
    const sysctls = inputs.roles
      .filter(({ name }) => own.includes(name))
      .flatMap(({ name: role, sysctls: values = {} }) =>
        Object.entries(values).map(([name, value]) => ({ name, value, role })),
      );
    return sysctls.length === 0 ? {} : { sysctls };
  },
  explain: (before, after) =>
    after.roles.flatMap(({ id, name, sysctls = {} }) => {
      const old = before?.roles.find((one) => one.id === id)?.sysctls ?? {};
      const changes = Object.keys({ ...old, ...sysctls })
        .filter((key) => old[key] !== sysctls[key])
        .map((key) =>
          sysctls[key] === undefined ? `restores ${key}` : `sets ${key} to ${sysctls[key]}`,
        );
      return changes.length === 0
        ? []
        : { name: `role ${name}`, what: changes.join(', '), how: '' };
    }),
});
