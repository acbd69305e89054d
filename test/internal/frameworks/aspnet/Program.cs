// A login with the sessions of ASP.NET Core.
var builder = WebApplication.CreateBuilder(args);
builder.Logging.SetMinimumLevel(LogLevel.Warning);

builder.Services.AddStackExchangeRedisCache(options =>
    options.Configuration = "127.0.0.1:6379,syncTimeout=12000,asyncTimeout=12000");
builder.Services.AddSession();

var app = builder.Build();
app.UseSession();
app.Use(async (context, next) =>
{
    var session = context.Session;
    await session.LoadAsync();
    context.Response.OnStarting(() => session.CommitAsync());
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

app.Run();
