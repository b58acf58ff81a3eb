/** Makes the browser download a file. */
export function download(name: string, parts: readonly (string | Uint8Array<ArrayBuffer>)[]): void {
  const url = URL.createObjectURL(new Blob([...parts]));
  const link = document.createElement("a");
  link.href = url;
  link.download = name;
  link.click();
  // Frees the object URL after a minute, by when the download has begun.
  setTimeout(() => URL.revokeObjectURL(url), 60_000);
}
