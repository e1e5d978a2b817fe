/** Labels rule files for SELinux, which runs nft and iptables in a domain that may not read ordinary files in /var/lib. */

export const selinuxDir = '/sys/fs/selinux';
/** The SELinux file type that nft and iptables may read. */
export const ruleFileType = 'iptables_var_lib_t';

/**
 * Returns a shell line that labels a path if SELinux is enabled. Boot scripts run it too, because relabeling the file
 * system resets the type. `path` must already be quoted for the shell.
 */
export function labelLine(path: string, type: string = ruleFileType): string {
  return `[ ! -e ${selinuxDir}/enforce ] || chcon -R -t ${type} ${path} || echo 'could not set the SELinux label of' ${path} >&2`;
}
