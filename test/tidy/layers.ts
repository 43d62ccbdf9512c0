/**
 * The allowed imports and packages of each layer, as in the table of `src/README.md`.
 *
 * Type imports count like other imports, except where the table allows only types.
 */
import { importsOf, resolvedPath, type Import } from './module-syntax.ts';
import { isSource, layerOf, perFile, type Rule, type SourceFile } from './source-file.ts';

interface Layer {
  readonly imports: readonly string[];
  /** Layers of which only types may be imported. */
  readonly types?: readonly string[];
  readonly packages?: readonly string[];
}

const cores = ['raft', 'metadata', 'partition', 'group', 'transaction'];
const aboveAdapters = ['base', 'ports', 'record', ...cores, 'storage', 'wire', 'drive', 'quorum', 'broker', 'api'];
const belowEntries = [...aboveAdapters, 'kafka', 'client', 'node', 'adapters', 'simulation'];
const anything = [...belowEntries, 'testing', 'cli', 'index', 'main'];

export const layers: Readonly<Record<string, Layer>> = {
  base: { imports: [] },
  ports: { imports: ['base'] },
  // These packages contain only synchronous codecs and checksums.
  // `node:module` loads optional packages that have a replacement in JavaScript.
  record: { imports: ['base'], packages: ['@node-rs/crc32', 'node:module', 'node:zlib'] },
  raft: { imports: ['base'] },
  metadata: { imports: ['base'] },
  group: { imports: ['base'] },
  transaction: { imports: ['base'] },
  partition: { imports: ['base', 'record'] },
  storage: { imports: ['base', 'ports', 'record'] },
  wire: { imports: ['base', 'ports', 'record'], types: cores, packages: ['protobufjs'] },
  drive: { imports: ['base', 'ports'] },
  quorum: { imports: ['base', 'ports', 'drive', 'storage', 'raft', 'metadata'] },
  broker: {
    imports: ['base', 'ports', 'drive', 'storage', 'record', 'partition', 'group', 'transaction', 'metadata'],
  },
  api: { imports: ['base', 'ports', 'record', 'wire', 'metadata', 'group', 'transaction', 'quorum', 'broker'] },
  kafka: {
    imports: ['base', 'ports', 'record', 'wire', 'api', 'broker', 'group', 'transaction', 'metadata'],
    types: ['quorum'],
  },
  client: { imports: ['base', 'ports', 'record', 'wire'] },
  node: { imports: [...aboveAdapters, 'kafka', 'client'] },
  adapters: {
    imports: ['base', 'ports', 'record', 'wire'],
    packages: ['@bufbuild/protobuf', '@grpc/grpc-js', 'level', 'pino', 'node:'],
  },
  simulation: { imports: [...aboveAdapters, 'client', 'node'] },
  testing: { imports: belowEntries, packages: ['*'] },
  console: { imports: [], packages: ['preact', 'uplot'] },
  cli: { imports: anything, packages: ['*'] },
  index: { imports: ['base', 'ports', 'client', 'adapters'] },
  main: { imports: anything, packages: ['*'] },
};

export const layerRules: readonly Rule[] = [
  perFile('layer', 'imports only the layers below it', (file) =>
    isSource(file) ? findStrangers(file, findForbiddenLayer) : [],
  ),
  perFile('package', 'imports only the packages of its layer', (file) =>
    isSource(file) ? findStrangers(file, findForbiddenPackage) : [],
  ),
  perFile('generated', 'leaves the generated code to wire/', (file) =>
    isSource(file) && layerOf(file.path) !== 'wire' ? findStrangers(file, findGenerated) : [],
  ),
];

type FindForbiddenImport = (file: SourceFile, imported: Import) => string | undefined;

function findStrangers(file: SourceFile, find: FindForbiddenImport): { line: number; what: string }[] {
  return importsOf(file).flatMap((imported) => {
    const what = find(file, imported);
    return what === undefined ? [] : [{ line: imported.line, what }];
  });
}

function findForbiddenLayer(file: SourceFile, imported: Import): string | undefined {
  const from = layerOf(file.path);
  const layer = layers[from];
  if (layer === undefined) return `${from} is not a layer of the table`;
  if (!imported.specifier.startsWith('.')) return undefined;
  const target = resolvedPath(file.path, imported.specifier);
  if (!target.startsWith('src/')) return `${target} is outside src`;
  const to = layerOf(target);
  if (to === from || layer.imports.includes(to)) return undefined;
  if (layer.types?.includes(to) !== true) return `${from} may not import ${to}`;
  return imported.typeOnly ? undefined : `${from} may import only types of ${to}`;
}

function findForbiddenPackage(file: SourceFile, { specifier }: Import): string | undefined {
  if (specifier.startsWith('.')) return undefined;
  const allowed = layers[layerOf(file.path)]?.packages ?? [];
  const fits = allowed.some(
    (name) => name === '*' || name === specifier || specifier.startsWith(name.endsWith(':') ? name : `${name}/`),
  );
  return fits ? undefined : `${layerOf(file.path)} may not import ${specifier}`;
}

function findGenerated(_file: SourceFile, { specifier }: Import): string | undefined {
  return specifier.includes('/generated/') ? `${specifier} is for wire/ alone` : undefined;
}
