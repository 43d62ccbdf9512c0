/**
 * Estimates the memory that groups use. The estimates are for Node.js on a 64-bit machine. They count two bytes for
 * each character, because a text from a client can contain any Unicode character.
 */
import { assertUnreachable } from '../base/assert.ts';
import type { TopicId } from '../base/ids.ts';
import { sumOf } from '../base/sum-of.ts';
import type { ClassicMember, GroupRecord, MemberSpec, MemberState } from './records.ts';

/** Size of a group, a member or a transaction without its texts and partitions. */
const objectBytes = 1024;
/** Size of the id of a topic, together with an empty collection for its partitions. */
export const topicBytes = 256;
const partitionBytes = 32;
const offsetBytes = 224;
const bufferBytes = 256;

/** Returns the memory that the table needs for the value of the record. */
export function recordBytes({ groupId, type, value }: GroupRecord): number {
  if (value === undefined) return 0;
  switch (type) {
    case 'group': {
      const { protocolType, protocol, members } = value.classic ?? {};
      const membersBytes = sumOf(members?.values() ?? [], classicMemberBytes);
      return objectBytes + sumOf([groupId, protocolType, protocol], textBytes) + membersBytes;
    }
    case 'member':
      return memberBytes(value);
    case 'offset':
      return committedOffsetBytes(value);
    case 'transaction':
      return (
        objectBytes + sumOf(value.offsets.values(), (one) => topicBytes + sumOf(one.values(), committedOffsetBytes))
      );
    default:
      return assertUnreachable(type);
  }
}

export function specBytes({ topics, instanceId, rack, clientId, host }: MemberSpec): number {
  return sumOf(topics, textBytes) + sumOf([instanceId, rack, clientId, host], textBytes);
}

function memberBytes(member: MemberState): number {
  return objectBytes + specBytes(member) + sumOf([member.owned, member.revoking, member.target], partitionsBytes);
}

export function classicMemberBytes({ instanceId, clientId, host, protocols, ownedAssignment }: ClassicMember): number {
  const protocolsBytes = sumOf(protocols, (one) => textBytes(one.name) + bufferBytes + one.ownedMetadata.length);
  return objectBytes + sumOf([instanceId, clientId, host], textBytes) + protocolsBytes + ownedAssignment.length;
}

function partitionsBytes(partitions: ReadonlyMap<TopicId, { readonly size: number }>): number {
  return sumOf(partitions.values(), ({ size }) => topicBytes + size * partitionBytes);
}

function committedOffsetBytes({ note }: { readonly note: string }): number {
  return offsetBytes + 2 * note.length;
}

function textBytes(text: string | undefined): number {
  return text === undefined ? 0 : 32 + 2 * text.length;
}
