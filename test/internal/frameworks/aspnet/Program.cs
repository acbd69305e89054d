// A login with the sessions of ASP.NET Core.
var builder = WebApplication.CreateBuilder(args);
builder.Logging.SetMinimumLevel(LogLevel.Warning);

builder.Services.AddStackExchangeRedisCache(options =>
    options.Configuration = "127.0.0.1:6379,syncTimeout=12000,asyncTimeout=12000");
builder.Services.AddSession();
builder.Services.AddHttpContextAccessor();
builder.Services.AddTransient<Microsoft.AspNetCore.Session.ISessionStore, Holdfast.StrictSessionStore>();

var app = builder.Build();
app.UseSession();
app.Use(async (context, next) =>
{
    await context.Session.LoadAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    await next(context);
});

app.MapPost("/", (HttpContext context) =>
{
    context.Session.SetString("user", context.Request.Form["user"].ToString());
    return "welcome";
});

app.MapGet("/", (HttpContext context) =>
{
    var user = context.Session.GetString("user");
    if (user is null)
    {
        return "please log in";
    }
    var visits = context.Session.GetInt32("visits").GetValueOrDefault() + 1;
    context.Session.SetInt32("visits", visits);
    return $"{user} {visits}";
});

// A response with a body starts before the session middleware saves, and a redirect afterwards.
app.MapPost("/logout", (HttpContext context) =>
{
    context.Session.Clear();
    return "goodbye";
});

app.MapPost("/unset", (HttpContext context) =>
{
    context.Session.Remove("user");
    return Results.Redirect("/");
});

app.MapGet("/act", async (HttpContext context, string before, string after, int status) =>
{
    string Run(string steps) => string.Concat(steps.Split(',').Select(step => Step(context, step)));
    var text = Run(before);
    context.Response.StatusCode = status;
    await context.Response.WriteAsync(text);
    if (after != "")
    {
        await context.Response.Body.FlushAsync();
        await context.Response.WriteAsync(Run(after));
    }
});

app.Run();

static string Step(HttpContext context, string step)
{
    switch (step)
    {
        case "read":
            return context.Session.GetString("note") ?? "";
        case "write":
            context.Session.SetString("note", context.Session.GetString("note") + "x");
            break;
        case "cookie":
            context.Response.Cookies.Append("theme", "dark");
            break;
        case "large":
            return new string('.', 300_000);
        case "throw" or "database" or "redis":
            throw new IOException(step);
    }
    return "";
}
