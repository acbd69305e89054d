using System.Net;
using System.Net.Sockets;
using System.Text;
using Microsoft.Extensions.Caching.Distributed;

/// <summary>
/// Stands in for the package Microsoft.Extensions.Caching.StackExchangeRedis, which is not part of the SDK. Like that, it keeps a
/// session in a hash with a sliding expiry, and throws on every error. Unlike that, it connects for each command and has no timeout.
/// </summary>
sealed class StandInCache : IDistributedCache
{
    const string IdleSeconds = "1200";

    /// <summary>The agent's address, and after a comma the settings that only the real client reads.</summary>
    public string Configuration { get; set; } = "";

    public async Task<byte[]?> GetAsync(string key, CancellationToken token)
    {
        var data = await SendAsync("HGET", key, "data");
        if (data is null)
        {
            return null;
        }
        await RefreshAsync(key, token);
        return Convert.FromBase64String(data);
    }

    public async Task SetAsync(string key, byte[] value, DistributedCacheEntryOptions options, CancellationToken token)
    {
        await SendAsync("HSET", key, "data", Convert.ToBase64String(value));
        await RefreshAsync(key, token);
    }

    public Task RefreshAsync(string key, CancellationToken token) => SendAsync("EXPIRE", key, IdleSeconds);

    public Task RemoveAsync(string key, CancellationToken token) => SendAsync("DEL", key);

    public byte[]? Get(string key) => GetAsync(key, default).GetAwaiter().GetResult();

    // A session calls none of the other blocking methods.
    public void Set(string key, byte[] value, DistributedCacheEntryOptions options) => throw new NotSupportedException();

    public void Refresh(string key) => throw new NotSupportedException();

    public void Remove(string key) => throw new NotSupportedException();

    /// <summary>Runs a command whose words are ASCII. It returns the reply if that is a string, which must be one line.</summary>
    async Task<string?> SendAsync(params string[] command)
    {
        using var client = new TcpClient();
        await client.ConnectAsync(IPEndPoint.Parse(Configuration.Split(',')[0]));
        var request = $"*{command.Length}\r\n" + string.Concat(command.Select(word => $"${word.Length}\r\n{word}\r\n"));
        await client.GetStream().WriteAsync(Encoding.ASCII.GetBytes(request));

        using var reader = new StreamReader(client.GetStream());
        return await reader.ReadLineAsync() switch
        {
            null => throw new EndOfStreamException(),
            ['-', .. var error] => throw new IOException(error),
            "$-1" or [':', ..] => null,
            _ => await reader.ReadLineAsync() ?? throw new EndOfStreamException(),
        };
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
