/** The log of a client port, which a flood of failing requests must not fill. */
import { LineLimit } from "../../service/index.ts";

/** The part of pino's logger that the APIs use. */
export interface ApiLog {
  debug(fields: object, message: string): void;
  error(fields: object, message: string): void;
}

/** Maximum error lines per second. It's low because each line has a stack trace. */
const ERROR_LINES_MAX = 10;

/** Wraps a log so that it writes at most ten error lines per second. */
export function limitErrorLines(log: ApiLog): ApiLog {
  const limit = new LineLimit(ERROR_LINES_MAX);
  return {
    debug: (fields, message) => log.debug(fields, message),
    error: (fields, message) => {
      const suppressed = limit.admit(performance.now());
      if (suppressed !== null) log.error({ ...fields, suppressed }, message);
    },
  };
}
