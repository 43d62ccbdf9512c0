/**
 * Reads settings from a YAML file, with the line number of each setting. The program loads this module only if a
 * settings file exists, because the YAML library would make each start about 10 % slower.
 */
import { isMap, isScalar, isSeq, LineCounter, parseDocument } from 'yaml';
import { ok, refused, type Result } from '../../base/result.ts';
import type { SettingText } from '../setting-types.ts';
import type { WrittenSetting } from './setting-table.ts';

/**
 * Reads the settings from the text of a YAML file. `fileName` appears only in error messages and in the `origin` of
 * each setting.
 */
export function settingsFromYaml(yaml: string, fileName: string): Result<WrittenSetting[], readonly string[]> {
  const lineCounter = new LineCounter();
  const document = parseDocument(yaml, { lineCounter, prettyErrors: false });
  const at = (position: number): string => `${fileName}:${lineCounter.linePos(position).line}`;
  const problems = document.errors.map((error) => `${at(error.pos[0])}: ${error.message}`);
  const settings: WrittenSetting[] = [];

  const valueOf = (node: unknown): SettingText | undefined => {
    if (isScalar(node)) return isPlain(node.value) ? node.value : undefined;
    if (!isSeq(node)) return undefined;
    const items = node.items.map((item) => (isScalar(item) ? item.value : undefined));
    return items.every(isPlain) ? items.map(String) : undefined;
  };
  const walk = (node: unknown, path: string): void => {
    if (!isMap(node)) {
      problems.push(`${fileName}: ${path === '' ? 'the file' : path} does not contain sections with settings`);
      return;
    }
    for (const { key, value } of node.items) {
      if (!isScalar(key)) continue;
      const name = path === '' ? String(key.value) : `${path}.${String(key.value)}`;
      const origin = at(key.range?.[0] ?? 0);
      const written = valueOf(value);
      if (written !== undefined) settings.push({ key: name, written, origin });
      else if (isMap(value)) walk(value, name);
      // An empty section is valid, because all of its settings may be commented out.
      else if (path !== '' || !(value === null || isScalar(value))) problems.push(`${origin}: ${name} has no value`);
    }
  };
  if (document.contents !== null && problems.length === 0) walk(document.contents, '');
  return problems.length > 0 ? refused(problems) : ok(settings);
}

function isPlain(value: unknown): value is string | number | boolean {
  return typeof value === 'string' || typeof value === 'number' || typeof value === 'boolean';
}
