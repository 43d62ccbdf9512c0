/**
 * Copies text to the clipboard, saves files, and writes commands for the shell of the user.
 */
import { withCommandName } from './format.ts';

/** Name of the `odradek` command in the shell, such as `npx odradek`. The node writes this name into the page. */
const commandName = document.querySelector<HTMLMetaElement>('meta[name=command-name]')?.content ?? 'odradek';

export function shellCommands(text: string): string {
  return withCommandName(text, commandName);
}

export async function copyText(text: string): Promise<void> {
  // Browsers offer `navigator.clipboard` only to pages that are served over HTTPS or from the same machine.
  const clipboard = navigator.clipboard as Clipboard | undefined;
  if (clipboard !== undefined) return clipboard.writeText(text);
  const field = document.createElement('textarea');
  field.value = text;
  document.body.append(field);
  field.select();
  const isCopied = document.execCommand('copy');
  field.remove();
  if (!isCopied) throw new Error('the browser does not allow the page to copy text');
}

export function download(name: string, content: string | Uint8Array<ArrayBuffer>): void {
  const url = URL.createObjectURL(new Blob([content]));
  const link = document.createElement('a');
  link.href = url;
  link.download = name;
  link.click();
  // The browser reads the URL some time after the click, so the URL must remain valid.
  setTimeout(() => URL.revokeObjectURL(url), 10_000);
}
