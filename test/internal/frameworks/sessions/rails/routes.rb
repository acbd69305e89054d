App.routes.draw do
  devise_for :users, skip: :all
  post '/' => 'home#login'
  get '/' => 'home#show'
  get '/page' => 'home#page'
  post '/note' => 'home#note'
  post '/switch' => 'home#switch'
  post '/logout' => 'home#logout'
end
