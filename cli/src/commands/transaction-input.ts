/** Parses the transaction of `kv txn` from arguments or JSON. Pure. */

import type { Transaction, TransactionCondition, TransactionOperation } from "@kvcluster/client";
import { textOf } from "@kvcluster/client/internal";
import type { ComparisonOperator } from "@kvcluster/protocol";
import { UsageError } from "../exit-codes.ts";
import { parseCount } from "../settings.ts";

const GRAMMAR =
  "want: if (absent KEY | exists KEY | revision KEY = N | value KEY = TEXT) … " +
  "do (put KEY VALUE | get KEY | delete KEY) … else …";

/** Reads arguments one by one, so that a key may have the same name as a keyword. */
class Words {
  readonly #words: readonly string[];
  readonly #prefix: string;
  #at = 0;

  constructor(words: readonly string[], prefix: string) {
    this.#words = words;
    this.#prefix = prefix;
  }

  get next(): string | undefined {
    return this.#words[this.#at];
  }

  take(): string {
    const word = this.next;
    if (word === undefined) throw new UsageError(`the transaction ends too early; ${GRAMMAR}`);
    this.#at += 1;
    return word;
  }

  takeKey(): string {
    return this.#prefix + this.take();
  }

  /** Consumes the given word if it comes next, and reports whether it did. */
  skip(word: string): boolean {
    if (this.next !== word) return false;
    this.#at += 1;
    return true;
  }
}

const operators: readonly ComparisonOperator[] = ["=", "!=", "<", ">"];

function takeOperator(words: Words): ComparisonOperator {
  const word = words.take();
  const operator = operators.find((one) => one === word);
  if (operator !== undefined) return operator;
  throw new UsageError(`expected one of ${operators.join(" ")} at ${JSON.stringify(word)}`);
}

function takeCondition(words: Words): TransactionCondition {
  const verb = words.take();
  switch (verb) {
    case "absent":
      return { key: words.takeKey(), exists: false };
    case "exists":
      return { key: words.takeKey(), exists: true };
    case "revision": {
      const [key, operator] = [words.takeKey(), takeOperator(words)];
      return { key, modRevision: [operator, parseCount(words.take(), "the revision")] };
    }
    case "value": {
      const [key, operator] = [words.takeKey(), takeOperator(words)];
      return { key, value: [operator, words.take()] };
    }
    default:
      throw new UsageError(`unknown condition ${JSON.stringify(verb)}; ${GRAMMAR}`);
  }
}

function takeOperation(words: Words): TransactionOperation {
  const type = words.take();
  switch (type) {
    case "put":
      return { type, key: words.takeKey(), value: words.take() };
    case "get":
      return { type, key: words.takeKey() };
    case "delete":
      return { type, key: words.takeKey() };
    default:
      throw new UsageError(`unknown operation ${JSON.stringify(type)}; ${GRAMMAR}`);
  }
}

function takeOperations(words: Words): readonly TransactionOperation[] {
  const operations: TransactionOperation[] = [];
  while (words.next !== undefined && words.next !== "else") operations.push(takeOperation(words));
  return operations;
}

/**
 * Parses arguments such as `if absent lock do put lock me else get lock`.
 * @param prefix prepended to all keys
 */
export function parseTransactionWords(list: readonly string[], prefix = ""): Transaction {
  const words = new Words(list, prefix);
  const conditions: TransactionCondition[] = [];
  if (words.skip("if")) {
    while (words.next !== "do") conditions.push(takeCondition(words));
  }
  if (!words.skip("do")) throw new UsageError(`a transaction needs "do"; ${GRAMMAR}`);
  const operations = takeOperations(words);
  const otherwise = words.skip("else") ? takeOperations(words) : [];
  if (words.next !== undefined) throw new UsageError(`"else" appears twice; ${GRAMMAR}`);
  return { if: conditions, do: operations, else: otherwise };
}

/** Parses JSON in the form that the client's `txn` takes and validates, with text for bytes. */
export function parseTransactionJson(bytes: Uint8Array): Transaction {
  try {
    return JSON.parse(textOf(bytes) ?? "");
  } catch (cause) {
    throw new UsageError("standard input isn't a JSON document", { cause });
  }
}
