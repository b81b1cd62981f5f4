// The functions of package jshttp. Lists of headers have alternating lower-case names and values.

export { host } from '../core/host';

/** A body as the host takes it. A number is that of a body that the host has. */
export type Upload = string | Uint8Array | number;

/** A field of a form has a text, or a file's type and where its content begins and ends. */
export type Multipart = (string | null | [type: string, start: number, end: number])[];

declare module '../core/host' {
  interface Host {
    httpRequest(): [method: string, url: string, length?: number, body?: number];
    httpHeaders(): string[];
    /** Returns the request's protocol, such as HTTP/2. */
    httpConnection(): string;
    /** Reports whether the client has left before the end of the response. */
    httpLeft(): Promise<boolean> | false;

    /** Sends a whole response. encoded says that the body already has its Content-Encoding. */
    httpRespond(status: number, headers: string[], encoded: boolean, body: string | Uint8Array | null): void;
    /** Sends the header, and returns what must follow: nothing (0), httpWrite (1) or httpPass (2). */
    httpBegin(status: number, headers: string[], encoded: boolean, length: number, body?: number): 0 | 1 | 2;
    /** These two report whether the client still receives the response. */
    httpWrite(chunk: Uint8Array): Promise<boolean>;
    httpPass(body: number): Promise<boolean>;
    httpEnd(failure?: string): void;

    /** Returns the number of bytes in UTF-8. */
    httpLength(text: string): number;
    httpRead(body: number): Promise<Uint8Array | undefined>;
    /** Returns a string only if it is wanted, and the body is valid UTF-8. */
    httpReadAll(body: number, asText: boolean): string | Uint8Array | Promise<string | Uint8Array>;
    /** Reports whether httpReadAll needs no promise. */
    httpArrived(body: number): boolean;
    httpClose(body: number): void;

    /** Returns a body that the script writes. */
    httpPipe(): number;
    httpPipeWrite(body: number, chunk: Uint8Array): Promise<void>;
    httpPipeEnd(body: number, failed: boolean): void;

    /** Returns the number of a request, and of its response's body. */
    httpPrepare(
      method: string,
      url: string,
      headers: string[],
      body: Upload | undefined,
      length: number,
      undecoded: boolean,
      component: string | undefined,
      site?: string,
    ): number;
    httpSend(request: number): Promise<[status: number, text: string, length: number, headers: string[], ...chain: Uint8Array[]]>;
    httpDataURL(url: string): [type: string, content: Uint8Array];

    httpBoundary(): string;
    httpMultipart(body: Uint8Array, boundary: string): Multipart;
  }
}
