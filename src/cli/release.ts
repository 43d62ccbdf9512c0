/**
 * The version of this release, and `odradek version`. Scripts call `odradek version` often, so this file imports few
 * modules to keep the command fast.
 */
import { readFileSync } from 'node:fs';
import type { OutputOptions } from './options.ts';
import { printDetails } from './output.ts';
import type { Terminal } from './terminal.ts';

/** Returns the version in `package.json`, which is two folders above this file in both the sources and the build. */
export function releaseVersion(): string {
  const file = readFileSync(new URL('../../package.json', import.meta.url), 'utf8');
  return (JSON.parse(file) as { readonly version: string }).version;
}

const apiPackages = ['odradek.v1'] as const;

export function printVersion(terminal: Terminal, options: OutputOptions): Promise<void> {
  const version = releaseVersion();
  const node = process.versions.node;
  const platform = `${process.platform}-${process.arch}`;
  const line = `odradek ${version} (API ${apiPackages.join(', ')}; Node.js ${node}, ${platform})\n`;
  return printDetails(
    { terminal, options },
    { name: version, plain: { version, apiPackages, node, platform }, text: () => line },
  );
}
