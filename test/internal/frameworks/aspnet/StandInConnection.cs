using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Text;

/// <summary>
/// A connection that all pages share, like that of StackExchange.Redis. As with that client, a reply is only read when the thread
/// pool has a free thread. A reply is a list of strings. All words must be ASCII, without line breaks.
/// </summary>
sealed class StandInConnection
{
    readonly TcpClient socket = new() { NoDelay = true };
    readonly ConcurrentQueue<TaskCompletionSource<string?[]>> unanswered = new();
    readonly Lock sending = new();
    volatile bool isBroken;

    public StandInConnection(IPEndPoint address)
    {
        socket.Connect(address);
        _ = ReceiveAsync();
    }

    public bool IsBroken => isBroken;

    public Task<string?[]> SendAsync(params string[] command)
    {
        var request = $"*{command.Length}\r\n" + string.Concat(command.Select(word => $"${word.Length}\r\n{word}\r\n"));
        var reply = new TaskCompletionSource<string?[]>(TaskCreationOptions.RunContinuationsAsynchronously);
        lock (sending)
        {
            unanswered.Enqueue(reply);
            socket.GetStream().Write(Encoding.ASCII.GetBytes(request));
        }
        return reply.Task;
    }

    async Task ReceiveAsync()
    {
        var reader = new StreamReader(socket.GetStream());
        try
        {
            while (true)
            {
                var line = await ReadLineAsync(reader);
                var strings = await ReadStringsAsync(reader, line);
                if (!unanswered.TryDequeue(out var reply))
                {
                    throw new IOException(line); // An agent at maxclients says so before the first command.
                }
                if (line is ['-', .. var error])
                {
                    reply.SetException(new IOException(error));
                    continue;
                }
                reply.SetResult(strings);
            }
        }
        catch (IOException failure)
        {
            Break(failure);
        }
    }

    /// <summary>Fails the unanswered commands. Later ones fail at the closed socket.</summary>
    void Break(IOException failure)
    {
        isBroken = true;
        lock (sending)
        {
            socket.Dispose();
            while (unanswered.TryDequeue(out var reply))
            {
                reply.SetException(failure);
            }
        }
    }

    /// <summary>Reads the rest of a reply that begins with a line. Only an array has strings.</summary>
    static async Task<string?[]> ReadStringsAsync(StreamReader reader, string line)
    {
        var strings = new string?[line is ['*', .. var count] ? int.Parse(count) : 0];
        for (var i = 0; i < strings.Length; i++)
        {
            var length = await ReadLineAsync(reader);
            strings[i] = length == "$-1" ? null : await ReadLineAsync(reader);
        }
        return strings;
    }

    static async Task<string> ReadLineAsync(StreamReader reader) => await reader.ReadLineAsync() ?? throw new EndOfStreamException();
}
