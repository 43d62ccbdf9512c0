/**
 * Locks a folder for one owner at a time. The owner listens on a Unix socket in the folder. The kernel closes this
 * socket when the process ends, so a crash releases the lock. Each process first listens on its own socket, and then
 * checks the sockets of other processes. Because of this order, two processes never hold the lock at the same time. If
 * two processes start together, both can get the error `locked`. The lock does not work between machines that share a
 * folder.
 */
import { randomBytes } from 'node:crypto';
import { constants, promises as fs } from 'node:fs';
import * as net from 'node:net';
import { DiskError } from '../../ports/disk.ts';
import { codeOf } from './file.ts';
import { nodeDiskFunctions } from './functions.ts';

const namePattern = /^\.lock-[0-9a-f]{32}$/;

export function isLockName(name: string): boolean {
  return namePattern.test(name);
}

/** Resolves to the function that releases the lock. Rejects with a system error, or with the DiskError `locked`. */
export async function lockFolderOfDisk(path: string, absolutePath: string): Promise<() => Promise<void>> {
  // The lock uses a plain file descriptor instead of a FileHandle, because the garbage collector would close an unused
  // FileHandle.
  const descriptor = await nodeDiskFunctions.open(absolutePath, constants.O_RDONLY | constants.O_DIRECTORY);
  const name = `.lock-${randomBytes(16).toString('hex')}`;
  // The path of a Unix socket is limited to about 100 bytes, so the lock uses a short path through `/proc` if possible.
  const folderAddress = process.platform === 'linux' ? `/proc/self/fd/${descriptor}` : absolutePath;
  const addressOf = (claim: string): string => `${folderAddress}/${claim}`;
  let server: net.Server | undefined;
  const withdrawClaim = async (): Promise<void> => {
    await fs.rm(addressOf(name), { force: true });
    await new Promise<void>((resolve) => {
      if (server === undefined) resolve();
      else server.close(() => resolve());
    });
    await nodeDiskFunctions.close(descriptor);
  };
  try {
    server = await listen(addressOf(name));
    const claims = (await fs.readdir(absolutePath)).filter(isLockName);
    let isMine = claims.includes(name);
    for (const claim of claims.filter((other) => other !== name)) {
      if (await isOwned(addressOf(claim))) isMine = false;
      else await fs.rm(addressOf(claim), { force: true });
    }
    if (!isMine) throw new DiskError('locked', { operation: 'lock', path });
  } catch (cause) {
    await withdrawClaim();
    throw cause;
  }
  let givenBack: Promise<void> | undefined;
  return () => (givenBack ??= withdrawClaim());
}

function listen(address: string): Promise<net.Server> {
  return new Promise((resolve, reject) => {
    const server = net.createServer((connection) => connection.destroy());
    server.once('error', reject);
    server.listen(address, () => {
      server.off('error', reject);
      // Without this handler, an error such as EMFILE (too many open files) would end this process.
      server.on('error', () => undefined);
      // A lock must not keep the process alive.
      server.unref();
      resolve(server);
    });
  });
}

/**
 * Returns false only if no process listens on the socket. If the check fails for another reason, such as a missing
 * permission, the function returns true. The reason is that a process of another user may still own the socket.
 */
function isOwned(address: string): Promise<boolean> {
  return new Promise((resolve) => {
    const connection = net.connect(address);
    connection.once('connect', () => {
      connection.destroy();
      resolve(true);
    });
    connection.once('error', (error) => resolve(!['ECONNREFUSED', 'ENOENT'].includes(codeOf(error))));
  });
}
