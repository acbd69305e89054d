using Microsoft.AspNetCore.Session;
using Microsoft.Extensions.Caching.Distributed;

namespace Holdfast;

/// <summary>
/// ASP.NET Core's session store, except that a response fails at its start if the session could not be loaded, or if its changes
/// cannot be saved. See docs/guide/frameworks.md#aspnet-core in Holdfast's source.
/// </summary>
public sealed class StrictSessionStore(IDistributedCache cache, ILoggerFactory loggers, IHttpContextAccessor requests) : ISessionStore
{
    public ISession Create(string sessionKey, TimeSpan idleTimeout, TimeSpan ioTimeout, Func<bool> tryEstablishSession, bool isNewSessionKey)
    {
        var watched = new WatchedCache(cache);
        var session = new DistributedSession(watched, sessionKey, idleTimeout, ioTimeout, tryEstablishSession, loggers, isNewSessionKey);
        requests.HttpContext!.Response.OnStarting(() => watched.SaveChangesAsync(session));
        return session;
    }

    /// <summary>One request's view of the cache. It sees the failed load that DistributedSession only logs.</summary>
    sealed class WatchedCache(IDistributedCache cache) : IDistributedCache
    {
        Exception? loadFailure;
        bool skipsRefresh;

        /// <summary>Sends nothing for an unchanged session, which the middleware extends when the request ends.</summary>
        public async Task SaveChangesAsync(ISession session)
        {
            if (loadFailure is not null)
            {
                throw new IOException("The session could not be loaded.", loadFailure);
            }
            skipsRefresh = true;
            try
            {
                await session.CommitAsync();
            }
            finally
            {
                skipsRefresh = false;
            }
        }

        public byte[]? Get(string key)
        {
            try
            {
                return cache.Get(key);
            }
            catch (Exception failure)
            {
                loadFailure = failure;
                throw;
            }
        }

        public Task RefreshAsync(string key, CancellationToken token) => skipsRefresh ? Task.CompletedTask : cache.RefreshAsync(key, token);

        public Task<byte[]?> GetAsync(string key, CancellationToken token) => cache.GetAsync(key, token);

        public void Set(string key, byte[] value, DistributedCacheEntryOptions options) => cache.Set(key, value, options);

        public Task SetAsync(string key, byte[] value, DistributedCacheEntryOptions options, CancellationToken token) =>
            cache.SetAsync(key, value, options, token);

        public void Refresh(string key) => cache.Refresh(key);

        public void Remove(string key) => cache.Remove(key);

        public Task RemoveAsync(string key, CancellationToken token) => cache.RemoveAsync(key, token);
    }
}
