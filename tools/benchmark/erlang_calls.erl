%% The peer of the section `calls`: gen_server:call by a global name. It reads the
%% commands of tools/acceptance/actors/calls.cc, and `connect NODE`.
-module(erlang_calls).
-behaviour(gen_server).
-export([main/0, init/1, handle_call/3, handle_cast/2]).

init([]) -> {ok, none}.
handle_call(_Request, _From, State) -> {reply, <<"ok">>, State}.
handle_cast(_Request, State) -> {noreply, State}.

main() ->
    case io:get_line("") of
        eof ->
            halt();
        Line ->
            io:format("{~s}~n", [command(string:lexemes(Line, " \n"))]),
            main()
    end.

command(["serve", Place]) ->
    {ok, _} = gen_server:start({global, list_to_atom(Place)}, ?MODULE, [], []),
    "";
command(["connect", Node]) ->
    pong = net_adm:ping(list_to_atom(Node)),
    ok = global:sync(),
    "";
command(["call", "name", Place, Seconds]) ->
    Times = lists:sort(times(list_to_atom(Place), now_ns(), deadline(Seconds), [])),
    io_lib:format("\"p50_us\":~f", [lists:nth(length(Times) div 2 + 1, Times) / 1000]);
command(["calls", "name", Place, _Keys, InFlight, Seconds]) ->
    {Self, Name, Start, End} = {self(), list_to_atom(Place), now_ns(), deadline(Seconds)},
    Callers = [spawn_link(fun() -> Self ! {self(), count(Name, End, 1)} end)
               || _ <- lists:seq(1, list_to_integer(InFlight))],
    Calls = lists:sum([receive {Caller, Count} -> Count end || Caller <- Callers]),
    io_lib:format("\"calls\":~b,\"seconds\":~f", [Calls, (now_ns() - Start) / 1.0e9]).

now_ns() -> erlang:monotonic_time(nanosecond).

deadline(Seconds) -> now_ns() + round(1.0e9 * list_to_float(Seconds)).

%% Returns the time at which the call has ended.
call(Name) ->
    <<"ok">> = gen_server:call({global, Name}, <<"hello">>),
    now_ns().

times(Name, Start, End, Times) ->
    case call(Name) of
        Now when Now < End -> times(Name, Now, End, [Now - Start | Times]);
        Now -> [Now - Start | Times]
    end.

count(Name, End, Count) ->
    case call(Name) < End of
        true -> count(Name, End, Count + 1);
        false -> Count
    end.
