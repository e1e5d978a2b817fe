/** SELinux runs nft and iptables in a domain that may not read ordinary files in /var/lib. */

export const selinuxDir = '/sys/fs/selinux';
/** The file type that nft and iptables may read. */
export const ruleFileType = 'iptables_var_lib_t';

/**
 * A shell line that labels a path if SELinux is on. Boot scripts run it too, because a relabel of the file system resets the type.
 * `path` is shell text.
 */
export function labelLine(path: string, type: string = ruleFileType): string {
  return `[ ! -e ${selinuxDir}/enforce ] || chcon -R -t ${type} ${path} || echo 'could not set the SELinux label of' ${path} >&2`;
}
