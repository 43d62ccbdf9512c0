/**
 * Storage without syncs, for nodes with temporary data. A sync protects data only against power failures. Even without
 * a sync, the process can read all data that it has written.
 */
import type { OpenLevelDatabase } from '../leveldb/stores.ts';
import { NodeDisk } from './disk.ts';
import type { DiskFunctions } from './functions.ts';

export class DiskWithoutSyncs extends NodeDisk {
  constructor(root: string, functions: DiskFunctions) {
    const nothing = (): Promise<undefined> => Promise.resolve(undefined);
    super(root, { ...functions, syncData: nothing, sync: nothing, openDurable: nothing });
  }

  override syncFolder(): Promise<void> {
    return Promise.resolve();
  }
}

export function levelWithoutSyncs(openDatabase: OpenLevelDatabase): OpenLevelDatabase {
  return async (location) => {
    const database = await openDatabase(location);
    return {
      get: (key) => database.get(key),
      iterator: (range) => database.iterator(range),
      batch: (writes) => database.batch(writes, { sync: false }),
      close: () => database.close(),
    };
  };
}
