/**
 * Converts data to YAML. The program loads this file only when a command prints YAML, because the YAML library makes
 * each start slower. Callers cannot use `import('yaml')` directly, because that import has no named exports in the
 * bundle.
 */
import { stringify } from 'yaml';

export function yamlText(plain: unknown): string {
  return stringify(plain, { lineWidth: 0 });
}
