App.routes.draw do
  devise_for :users, skip: :all
  post '/' => 'home#login'
  get '/' => 'home#show'
  get '/page' => 'home#page'
  post '/note' => 'home#note'
  post '/switch' => 'home#switch'
  post '/impersonate' => 'home#impersonate'
  post '/return' => 'home#stop_impersonating'
  post '/renew' => 'home#renew'
  post '/logout' => 'home#logout'
end
