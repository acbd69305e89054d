using System.Net;
using Microsoft.Extensions.Caching.Distributed;

/// <summary>
/// Stands in for the package Microsoft.Extensions.Caching.StackExchangeRedis, which is not part of the SDK. Like that, it keeps a
/// session in a hash with a sliding expiry, sends the same commands over one connection, and throws on every error and timeout.
/// Unlike that, it sends no handshake, stores base64, and knows only the default idle time.
/// </summary>
sealed class StandInCache : IDistributedCache
{
    static readonly TimeSpan IdleTime = TimeSpan.FromMinutes(20);

    readonly Lock connecting = new();
    StandInConnection? connection;

    /// <summary>The agent's address, and settings such as syncTimeout=5000, with commas between them.</summary>
    public string Configuration { get; set; } = "";

    TimeSpan SyncTimeout => Duration("syncTimeout") ?? TimeSpan.FromSeconds(5);

    TimeSpan AsyncTimeout => Duration("asyncTimeout") ?? SyncTimeout;

    public byte[]? Get(string key)
    {
        var fields = Block(SendAsync("HMGET", key, "absexp", "sldexp", "data"));
        if (Exists(fields))
        {
            Block(ExpireAsync(key));
        }
        return Data(fields);
    }

    public async Task<byte[]?> GetAsync(string key, CancellationToken token) =>
        Data(await ReadAndExtendAsync(key, "absexp", "sldexp", "data"));

    public Task RefreshAsync(string key, CancellationToken token) => ReadAndExtendAsync(key, "absexp", "sldexp");

    public Task SetAsync(string key, byte[] value, DistributedCacheEntryOptions options, CancellationToken token)
    {
        var written = SendAsync("HMSET", key, "absexp", "-1", "sldexp", $"{IdleTime.Ticks}", "data", Convert.ToBase64String(value));
        return Task.WhenAll(written, ExpireAsync(key)).WaitAsync(AsyncTimeout);
    }

    // A session calls none of the other methods.
    public void Set(string key, byte[] value, DistributedCacheEntryOptions options) => throw new NotSupportedException();

    public void Refresh(string key) => throw new NotSupportedException();

    public void Remove(string key) => throw new NotSupportedException();

    public Task RemoveAsync(string key, CancellationToken token) => throw new NotSupportedException();

    async Task<string?[]> ReadAndExtendAsync(string key, params string[] names)
    {
        var fields = await SendAsync(["HMGET", key, .. names]).WaitAsync(AsyncTimeout);
        if (Exists(fields))
        {
            await ExpireAsync(key).WaitAsync(AsyncTimeout);
        }
        return fields;
    }

    static bool Exists(string?[] fields) => fields[1] is not null;

    static byte[]? Data(string?[] fields) => fields[2] is { } text ? Convert.FromBase64String(text) : null;

    Task<string?[]> ExpireAsync(string key) => SendAsync("EXPIRE", key, $"{IdleTime.TotalSeconds}");

    /// <summary>Blocks without Task.Wait, for which the thread pool would add threads sooner than for the real client.</summary>
    string?[] Block(Task<string?[]> reply) =>
        ((IAsyncResult)reply).AsyncWaitHandle.WaitOne(SyncTimeout) ? reply.GetAwaiter().GetResult() : throw new TimeoutException();

    Task<string?[]> SendAsync(params string[] command)
    {
        lock (connecting)
        {
            if (connection is null or { IsBroken: true })
            {
                connection = new StandInConnection(IPEndPoint.Parse(Configuration.Split(',')[0]));
            }
            return connection.SendAsync(command);
        }
    }

    TimeSpan? Duration(string name)
    {
        var setting = Configuration.Split(',').FirstOrDefault(setting => setting.StartsWith(name + "="));
        return setting is null ? null : TimeSpan.FromMilliseconds(int.Parse(setting.Split('=')[1]));
    }
}

static class StandInServices
{
    public static void AddStackExchangeRedisCache(this IServiceCollection services, Action<StandInCache> configure)
    {
        var cache = new StandInCache();
        configure(cache);
        services.AddSingleton<IDistributedCache>(cache);
    }
}
