/** The OAuth scopes that `kv login` and the console ask an identity provider for. */

/** The scopes that OpenID Connect Core §5.4 defines, so every provider knows or ignores them. */
const standardScopes: readonly string[] = ["profile", "email"];

/**
 * Returns the scopes of a sign-in. By default, they're those for the claims that policies usually
 * match, if the provider offers them: some providers reject a scope that they don't know.
 *
 * @param supported the provider's `scopes_supported`
 * @param chosen replaces the default. `openid` is always included.
 */
export function signInScopes(
  supported: readonly string[] | undefined,
  chosen: readonly string[] | undefined,
): readonly string[] {
  const offered = [...standardScopes, "groups"].filter((scope) =>
    (supported ?? standardScopes).includes(scope),
  );
  return [...new Set(["openid", ...(chosen ?? offered)])];
}
