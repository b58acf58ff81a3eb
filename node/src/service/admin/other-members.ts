/**
 * Puts a question of an administrator to the other members, each about itself: whoever asks may
 * reach only this node.
 */
import type { ClusterHistory } from "@kvcluster/protocol";
import type { MemberQuestion } from "../authorization.ts";
import type { Caller, Gate } from "../gate.ts";

/** Where a member is asked, and the token for it. */
export interface MemberAddress {
  readonly clientAddress: string;
  readonly token: string;
}

export type AskMember<T> = (member: MemberAddress) => Promise<readonly T[]>;

export interface OthersResponses<T> {
  readonly responses: readonly T[];
  /** Members that didn't respond, and why. */
  readonly silent: ClusterHistory["silent"];
}

/** @throws ApiError FORBIDDEN unless the caller is an administrator */
export async function askOthers<T extends { readonly name: string }>(
  { gate, caller }: { readonly gate: Gate; readonly caller: Caller },
  question: MemberQuestion,
  ask: AskMember<T>,
): Promise<OthersResponses<T>> {
  const node = gate.nodeForAdmin(caller);
  const members = node.replica()?.status().raft.configuration.members ?? [];
  const responses: T[] = [];
  const silent: { name: string; why: string }[] = [];
  const askOne = async (name: string, clientAddress: string): Promise<void> => {
    try {
      const token = gate.questionTo(name, question, caller);
      const own = (await ask({ clientAddress, token })).find((response) => response.name === name);
      if (own === undefined) throw new Error(`${clientAddress} answers for another member`);
      responses.push(own);
    } catch (error) {
      silent.push({ name, why: error instanceof Error ? error.message : String(error) });
    }
  };
  const others = members.filter(({ name }) => name !== node.name);
  await Promise.all(others.map(({ name, clientAddress }) => askOne(name, clientAddress)));
  return { responses, silent };
}
