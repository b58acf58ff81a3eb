/** Random import steps for the model test. Some are repeated, out of order or inconsistent. */
import {
  type ImportCommand,
  type ImportedChange,
  type ImportStep,
  type KvRecord,
  toRevision,
} from "../../src/kv/index.ts";
import { type Draw, drawKey, drawLease, drawValue } from "../kv/random-command.ts";
import { sealWith } from "./model-rotation.ts";
import { keyText, type ReferenceState } from "./reference-state.ts";

export function drawImport(draw: Draw, model: ReferenceState, finishes: boolean): ImportCommand {
  const { sequence, isActive } = model.import;
  const step: ImportStep = finishes ? { type: "finish" } : drawStep(draw, model);
  const ahead = isActive && draw(10) === 0 ? draw(3) : 1;
  return { type: "import", run: `run ${draw(2)}`, sequence: sequence + ahead, step };
}

function drawStep(draw: Draw, model: ReferenceState): ImportStep {
  const { isActive, isLoading, sequence } = model.import;
  const kind = draw(40);
  if (!isActive || kind === 0) return { type: "begin", source: `etcd ${draw(2)}` };
  if (kind === 1 || sequence === 1)
    return { type: "rebase", revision: toRevision(model.revision + draw(50)) };
  if (kind < 5) {
    return { type: "leases", leases: [{ lease: drawLease(draw), ttlMs: draw(2), remainingMs: 0 }] };
  }
  if (kind >= (isLoading ? 36 : 6)) return drawReplay(draw, model);
  const changes = Array.from({ length: draw(4) }, () => drawRecord(draw, model));
  return { type: "load", changes };
}

/** Returns a random imported record whose earlier versions the store has never had. */
function drawRecord(draw: Draw, { revision, sealingKey }: ReferenceState): ImportedChange {
  const modRevision = toRevision(Math.max(0, revision - draw(8)));
  const value = drawValue(draw);
  return {
    key: drawKey(draw),
    modRevision,
    createRevision: toRevision(draw(modRevision + 1)),
    version: draw(4) === 0 ? 0 : 1 + draw(9),
    lease: draw(3) === 0 ? drawLease(draw) : 0n,
    value: sealingKey === null || draw(50) === 0 ? value : sealWith(sealingKey, value),
  };
}

function drawReplay(draw: Draw, model: ReferenceState): ImportStep {
  const records = new Map(model.keys);
  const changes: ImportedChange[] = [];
  let { revision } = model;
  for (let left = draw(12); left > 0; left -= 1) {
    revision = toRevision(revision + draw(2) * draw(3));
    const drawn = { ...drawRecord(draw, model), modRevision: revision };
    const previous = records.get(keyText(drawn.key));
    if (revision === model.import.base) {
      if (previous?.modRevision === revision) changes.push({ ...drawn, version: previous.version });
      continue;
    }
    const change = draw(100) === 0 ? drawn : successorOf(previous, drawn);
    records.set(keyText(change.key), change);
    changes.push(change);
  }
  return { type: "replay", changes, revision: toRevision(revision + draw(2) * draw(3)) };
}

function successorOf(previous: KvRecord | undefined, drawn: ImportedChange): ImportedChange {
  if (!previous?.version) return { ...drawn, createRevision: drawn.modRevision, version: 1 };
  const version = drawn.version === 0 ? 0 : previous.version + 1;
  return { ...drawn, createRevision: previous.createRevision, version };
}
