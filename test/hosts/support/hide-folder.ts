/** A command prefix that runs a program in a mount namespace, where the folder is empty. It needs root on Linux. */
export function hideFolder(folder: string): string[] {
  return ['unshare', '--mount', 'sh', '-c', 'mount -t tmpfs -o ro none "$0" && exec "$@"', folder]
}
