/**
 * Parts that all pages share: messages, buttons, dialogs, fields and tabs.
 */
import type { ComponentChildren, JSX } from 'preact';
import { useEffect, useId, useRef, useState } from 'preact/hooks';
import { formatTime, formatTimeZone } from './format.ts';
import type { Loaded } from './hooks.ts';
import { useAction, useConsole } from './hooks.ts';

export function ErrorMessage({ error }: { readonly error: Error | undefined }): JSX.Element | null {
  return error === undefined ? null : (
    <p class="message error" role="alert">
      {error.message}
    </p>
  );
}

/** Shows the data. If the last attempt to load it failed, the error appears above the data. */
export function LoadedPart<Value>({
  of: { value, error },
  children,
}: {
  readonly of: Loaded<Value>;
  readonly children: (value: Value) => ComponentChildren;
}): JSX.Element {
  return (
    <>
      <ErrorMessage error={error} />
      {value === undefined ? error === undefined && <p class="quiet">Loading…</p> : children(value)}
    </>
  );
}

interface PageTitleProps {
  readonly title: string;
  /** Explains the page to users who do not know Kafka's terms, such as *broker* or *lag*. */
  readonly about?: string;
  /** Buttons for operations. */
  readonly children?: ComponentChildren;
}

export function PageTitle({ title, about, children }: PageTitleProps): JSX.Element {
  const heading = useRef<HTMLHeadingElement>(null);
  useEffect(() => {
    document.title = `${title} – Odradek`;
    // A screen reader reads the title of the new page when the title gets the focus.
    heading.current?.focus();
    scrollTo(0, 0);
  }, [title]);
  return (
    <>
      <header class="title">
        <h1 ref={heading} tabIndex={-1}>
          {title}
        </h1>
        <div class="actions">{children}</div>
      </header>
      {about !== undefined && <p class="about">{about}</p>}
    </>
  );
}

interface ButtonProps {
  readonly onClick: () => void;
  readonly children: ComponentChildren;
  readonly isDangerous?: boolean;
  readonly label?: string;
  /** If set, the button is disabled. The reason appears in the tooltip, and when the user clicks the button. */
  readonly disabledReason?: string | undefined;
}

/** A button that changes the cluster. The button is disabled if the console is read-only. */
export function ActionButton({ isDangerous = false, disabledReason, ...props }: ButtonProps): JSX.Element {
  const { readOnlyReason, notify } = useConsole();
  const reason = readOnlyReason === undefined ? disabledReason : `The console is read-only: ${readOnlyReason}.`;
  return (
    <button
      type="button"
      class={isDangerous ? 'dangerous' : ''}
      aria-disabled={reason !== undefined}
      aria-label={props.label}
      title={reason}
      onClick={() => {
        if (reason === undefined) props.onClick();
        else notify(reason, 'error');
      }}
    >
      {props.children}
    </button>
  );
}

export type FieldValues = Readonly<Record<string, string>>;

export function fieldsOf(form: HTMLFormElement): FieldValues {
  const fields = [...new FormData(form)].filter((field): field is [string, string] => typeof field[1] === 'string');
  return Object.fromEntries(fields);
}

interface FormDialogProps {
  readonly title: string;
  /** Text of the button that makes the change. */
  readonly submit: string;
  readonly isDangerous?: boolean;
  /** Makes the change, and returns a sentence about its result. The dialog stays open if the change fails. */
  readonly onSubmit: (values: FieldValues) => Promise<string>;
  readonly onClose: () => void;
  readonly children?: ComponentChildren;
}

export function FormDialog({ title, submit, isDangerous = false, onSubmit, onClose, children }: FormDialogProps) {
  const { notify } = useConsole();
  const { isRunning, error, run } = useAction();
  return (
    <Dialog title={title} onClose={onClose}>
      <form
        onSubmit={(event) => {
          event.preventDefault();
          const values = fieldsOf(event.currentTarget);
          run(async () => {
            notify(await onSubmit(values));
            onClose();
          });
        }}
      >
        {children}
        <ErrorMessage error={error} />
        <p class="buttons">
          <button type="submit" class={isDangerous ? 'dangerous' : 'main'} disabled={isRunning}>
            {submit}
          </button>
          <button type="button" onClick={onClose}>
            Cancel
          </button>
        </p>
      </form>
    </Dialog>
  );
}

interface DialogProps {
  readonly title: string;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}

export function Dialog({ title, onClose, children }: DialogProps): JSX.Element {
  const dialog = useRef<HTMLDialogElement>(null);
  const titleId = useId();
  useEffect(() => {
    const element = dialog.current;
    element?.showModal();
    // `close` moves the focus back to the button that has opened the dialog.
    return () => element?.close();
  }, []);
  return (
    <dialog ref={dialog} aria-labelledby={titleId} onClose={onClose}>
      <h2 id={titleId}>{title}</h2>
      {children}
    </dialog>
  );
}

/** A button that opens a dialog. `children` creates the dialog. */
export function DialogButton({
  children,
  ...button
}: Omit<ButtonProps, 'onClick' | 'children'> & {
  readonly text: string;
  readonly children: (close: () => void) => ComponentChildren;
}): JSX.Element {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <ActionButton {...button} onClick={() => setOpen(true)}>
        {button.text}
      </ActionButton>
      {isOpen && children(() => setOpen(false))}
    </>
  );
}

interface FieldProps {
  readonly label: string;
  readonly help?: ComponentChildren;
  readonly children: (id: string, helpId: string | undefined) => ComponentChildren;
}

export function Field({ label, help, children }: FieldProps): JSX.Element {
  const id = useId();
  const helpId = help === undefined ? undefined : `${id}-help`;
  return (
    <div class="field">
      <label for={id}>{label}</label>
      {children(id, helpId)}
      {help !== undefined && (
        <p class="quiet" id={helpId}>
          {help}
        </p>
      )}
    </div>
  );
}

interface InputProps {
  readonly label: string;
  readonly help?: string;
  readonly name?: string;
  readonly type?: 'text' | 'number' | 'datetime-local' | 'search';
  /**
   * Text of the field, if the parent component stores the text. `onChange` gets the new text when the user has left the
   * field or pressed Enter.
   */
  readonly value?: string | number;
  /** Initial text of a field in a dialog. */
  readonly defaultValue?: string;
  readonly required?: boolean;
  readonly min?: number;
  readonly max?: number;
  readonly step?: number;
  readonly maxLength?: number;
  readonly pattern?: string;
  readonly onChange?: (value: string) => void;
}

export function InputField({ label, help, value, onChange, ...input }: InputProps): JSX.Element {
  // The page can be rendered again while the user types. Without this state, `value` would replace the typed text.
  const [typed, setTyped] = useState<string>();
  // The type is `object`, because Preact declares different attributes for each kind of `input` element.
  const attributes: object = value === undefined ? input : { ...input, value: typed ?? value };
  return (
    <Field label={label} {...(help === undefined ? {} : { help })}>
      {(id, helpId) => (
        <input
          id={id}
          aria-describedby={helpId}
          autocomplete="off"
          spellcheck={false}
          onInput={(event) => setTyped(event.currentTarget.value)}
          onChange={(event) => {
            setTyped(undefined);
            onChange?.(event.currentTarget.value);
          }}
          {...attributes}
        />
      )}
    </Field>
  );
}

interface SelectProps {
  readonly label: string;
  readonly name?: string;
  readonly value?: string;
  /** The value and the text of each option. */
  readonly options: readonly (readonly [string, string])[];
  readonly onChange?: (value: string) => void;
}

export function SelectField({ label, name, value, options, onChange }: SelectProps): JSX.Element {
  return (
    <Field label={label}>
      {(id) => (
        <select id={id} name={name} onChange={(event) => onChange?.(event.currentTarget.value)}>
          {options.map(([key, text]) => (
            <option key={key} value={key} selected={key === value}>
              {text}
            </option>
          ))}
        </select>
      )}
    </Field>
  );
}

interface TabsProps {
  readonly label: string;
  readonly current: string;
  /** Text and URL of each tab. */
  readonly tabs: Readonly<Record<string, { readonly text: string; readonly href: string }>>;
}

export function Tabs({ label, current, tabs }: TabsProps): JSX.Element {
  return (
    <nav class="tabs" aria-label={label}>
      {Object.entries(tabs).map(([name, { text, href }]) => (
        <a key={name} href={href} aria-current={name === current ? 'page' : undefined}>
          {text}
        </a>
      ))}
    </nav>
  );
}

/** Values with their names, such as the number of partitions of a topic. */
export function Facts({ facts }: { readonly facts: Readonly<Record<string, ComponentChildren>> }): JSX.Element {
  return (
    <dl class="facts">
      {Object.entries(facts).map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

/** Shows the local time. The tooltip contains the time zone. */
export function Time({ timeMs, children }: { readonly timeMs: number; readonly children?: string }): JSX.Element {
  const time = formatTime(timeMs);
  return <span title={`${time} ${formatTimeZone(timeMs)}`}>{children ?? time}</span>;
}

export function Badge({
  kind,
  children,
}: {
  readonly kind: 'good' | 'notice' | 'warning' | 'critical';
  readonly children: ComponentChildren;
}) {
  return <span class={`badge ${kind}`}>{children}</span>;
}
