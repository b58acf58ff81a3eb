/** The SETTINGS frames of both sides (RFC 9113 §6.5). */
import {
  ConnectionError,
  errorCodes,
  payloadBytesMax,
  protocolError,
  settingIds,
  WINDOW_BYTES_MAX,
} from "./frames.ts";

const SETTING_BYTES = 6;
const FRAME_SIZE_MAX = 0xff_ffff;

export function encodeSettings(
  settings: readonly (readonly [id: number, value: number])[],
): Buffer {
  const bytes = Buffer.alloc(SETTING_BYTES * settings.length);
  for (const [at, [id, value]] of settings.entries()) {
    bytes.writeUInt32BE(value, bytes.writeUInt16BE(id, SETTING_BYTES * at));
  }
  return bytes;
}

/**
 * Checks a client's settings. Returns the initial window size if given; no other setting is used.
 * @throws ConnectionError
 */
export function readInitialWindow(payload: Buffer): number | null {
  if (payload.length % SETTING_BYTES !== 0) {
    throw new ConnectionError(errorCodes.frameSize, `settings have ${payload.length} bytes`);
  }
  let windowBytes: number | null = null;
  for (let at = 0; at < payload.length; at += SETTING_BYTES) {
    const [id, value] = [payload.readUInt16BE(at), payload.readUInt32BE(at + 2)];
    const isInvalid =
      (id === settingIds.enablePush && value > 1) ||
      (id === settingIds.maxFrameSize && (value < payloadBytesMax || value > FRAME_SIZE_MAX));
    if (isInvalid) throw protocolError(`setting ${id} can't be ${value}`);
    if (id !== settingIds.initialWindowSize) continue;
    if (value > WINDOW_BYTES_MAX) throw windowTooLarge();
    windowBytes = value;
  }
  return windowBytes;
}

export function windowTooLarge(): ConnectionError {
  return new ConnectionError(errorCodes.flowControl, `a window exceeds ${WINDOW_BYTES_MAX} bytes`);
}
