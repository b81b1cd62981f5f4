import { host } from '../core/host';

declare module '../core/host' {
  interface Host {
    rateLimit(namespace: string, key: string, limit: number, seconds: number): boolean;
  }
}

export function rateLimiter(target: string): object {
  const [limit, seconds, ...namespace] = target.split(' ');
  return {
    async limit({ key = '' }: { key?: string } = {}): Promise<{ success: boolean }> {
      if (typeof key !== 'string') throw new TypeError(`the key of a rate limiter must be a string, but is ${key}`);
      return { success: host.rateLimit(namespace.join(' '), key, Number(limit), Number(seconds)) };
    },
  };
}
